"""scripts/release resumes, shares its work with a second run, and passes only if every check has at one commit.
scripts/hunt divides its time, resumes, and keeps its findings."""

import multiprocessing
import os
import pathlib
import signal
import sys
import tempfile
import unittest

from cbtest.testing import until

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "scripts"))
import hunt  # noqa: E402
import release  # noqa: E402


class Scripted(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.known = []
        (self.dir / "commit").write_text("abc")

    def add(self, name, script):
        self.known.append(release.Check(name, ["sh", "-c", f"cd {self.dir}; echo {name} >>ran; {script}"]))


class Hunt(Scripted):
    def hunt(self, *arguments):
        """Returns the exit status and the names of the steps that ran. Only those of the kind seeds repeat."""
        (self.dir / "ran").write_text("")
        steps = [hunt.Step(check, repeats=check.group == "seeds") for check in self.known]
        status = hunt.main(list(arguments), hunt.Hunt(self.dir / "hunt", (self.dir / "commit").read_text, steps))
        return status, (self.dir / "ran").read_text().split()

    def test_a_mutant_is_tried_once_for_each_source_and_a_finding_stays(self):
        self.add("mutants/found", "")
        self.add("mutants/missed", "test -e fixed")
        self.assertEqual(self.hunt("1"), (1, ["mutants/found", "mutants/missed"]))
        (self.dir / "fixed").touch()
        self.assertEqual(self.hunt("1"), (1, ["mutants/missed"]))
        [finding] = (self.dir / "hunt/findings").iterdir()
        finding.unlink()
        self.assertEqual(self.hunt("1"), (0, []))
        (self.dir / "commit").write_text("def")
        self.assertEqual(self.hunt("0"), (0, []))
        self.assertEqual(self.hunt("1"), (0, ["mutants/found", "mutants/missed"]))

    def test_kinds_take_turns_and_seeds_repeat(self):
        self.add("seeds/new", "test $(grep -c seeds ran) -lt 3")
        self.add("mutants/found", "")
        self.assertEqual(self.hunt("1"), (1, ["seeds/new", "mutants/found", "seeds/new", "seeds/new"]))
        self.assertEqual(self.hunt("1", "mutants"), (1, []))


class Release(Scripted):
    def results(self):
        return release.Release(self.dir / "checks", (self.dir / "commit").read_text)

    def release(self, *arguments):
        """Returns the exit status and the names of the checks that ran."""
        (self.dir / "ran").write_text("")
        status = release.main(list(arguments), self.known, self.results())
        return status, (self.dir / "ran").read_text().split()

    def test_only_checks_that_have_not_passed_are_repeated(self):
        self.add("a/fails", "test -e fixed")
        self.add("a/skips", "test -e installed || exit 77")
        self.add("b/passes", "")
        self.assertEqual(self.release(), (1, ["a/fails", "a/skips", "b/passes"]))
        (self.dir / "fixed").touch()
        self.assertEqual(self.release(), (1, ["a/fails", "a/skips"]))
        (self.dir / "installed").touch()
        self.assertEqual(self.release("--list"), (1, []))
        self.assertEqual(self.release(), (0, ["a/skips"]))
        self.assertRaises(SystemExit, self.release, "c/*")
        self.assertEqual([self.results().result(check).failures for check in self.known], [1, 0, 0])
        self.assertTrue(self.results().file(self.known[0], "failure-1.log").exists())

    def test_no_result_of_another_source_counts(self):
        self.add("a/passes", "")
        self.add("b/edits", "test -e commit.new && mv commit.new commit; true")
        (self.dir / "commit.new").write_text("def")
        self.assertRaises(SystemExit, self.release)
        self.assertEqual(self.release(), (0, ["a/passes", "b/edits"]))
        (self.dir / "commit").write_text("abc")
        self.assertEqual(self.release(), (0, ["b/edits"]))
        (self.dir / "commit").write_text("")  # a file differs from the commit
        self.assertRaises(SystemExit, self.release)

    def test_a_test_that_ctest_skips_has_not_passed(self):
        # The sample skips on purpose, because ctest then exits with 0.
        (self.dir / "CTestTestfile.cmake").write_text(
            'add_test(t sh -c "exit 77")\nset_tests_properties(t PROPERTIES SKIP_RETURN_CODE 77)\n')
        self.known.append(release.Check("long/t", ["ctest", "--test-dir", str(self.dir)]))
        self.assertEqual(self.release(), (1, []))
        self.assertEqual(self.results().result(self.known[0]).outcome, release.SKIPPED)

    def test_the_tests_of_one_ctest_run_side_by_side_and_each_has_its_result(self):
        # The samples "one" and "two" poll for each other. "skips" skips on purpose, to show that this is recorded.
        scripts = {"one": "touch 1; until test -e 2; do sleep 0.1; done", "fails": "test -e fixed",
                   "two": "touch 2; until test -e 1; do sleep 0.1; done", "skips": "test -e fixed || exit 77"}
        (self.dir / "CTestTestfile.cmake").write_text("".join(
            f'add_test({name} sh -c "echo {name} >>ran; {script}")\n'
            f"set_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 20)\n"
            for name, script in scripts.items()))
        command = ["ctest", "--test-dir", str(self.dir), "-j3"]
        self.known = [release.Check(f"long/{name}", command, is_ctest_test=True) for name in (*scripts, "missing")]
        self.assertEqual(self.release()[0], 1)
        self.assertEqual([self.results().result(check).outcome for check in self.known],
                         ["passed", "failed", "passed", "skipped", "failed"])
        (self.dir / "fixed").touch()
        self.known.pop()
        status, ran = self.release()
        self.assertEqual((status, sorted(ran)), (0, ["fails", "skips"]))

    def test_a_second_run_takes_other_checks_and_an_interrupted_check_is_repeated(self):
        # The sleep keeps the check running until the test interrupts it; nothing waits for its end.
        self.add("a/slow", "test -e quick || { echo $$ >pid.new; mv pid.new pid; exec sleep 60; }")
        self.add("b/passes", "")
        first = multiprocessing.get_context("fork").Process(target=self.release)
        first.start()
        until("the slow check runs", 20, (self.dir / "pid").exists)
        self.assertEqual(self.release(), (1, ["b/passes"]))
        os.kill(first.pid, signal.SIGTERM)
        first.join()
        self.assertRaises(ProcessLookupError, os.kill, int((self.dir / "pid").read_text()), 0)
        (self.dir / "quick").touch()
        self.assertEqual(self.release(), (0, ["a/slow"]))


if __name__ == "__main__":
    unittest.main(buffer=True)
