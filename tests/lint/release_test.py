"""scripts/release resumes, shares its work with a second run, and passes only if every check has."""

import multiprocessing
import os
import pathlib
import signal
import sys
import tempfile
import unittest

from cbtest.testing import until

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "scripts"))
import release  # noqa: E402


class Release(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.known = []

    def add(self, name, script):
        self.known.append(release.Check(name, ["sh", "-c", f"cd {self.dir}; echo {name} >>ran; {script}"]))

    def release(self, *arguments):
        """Returns the exit status and the names of the checks that ran."""
        (self.dir / "ran").write_text("")
        status = release.main(list(arguments), self.known, release.Checks(self.dir / "checks", "abc"))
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
        self.assertEqual(self.release("--again", "b/*"), (0, ["b/passes"]))
        self.assertRaises(SystemExit, self.release, "c/*")

    def test_a_test_that_ctest_skips_has_not_passed(self):
        # The sample skips on purpose, because ctest then exits with 0.
        (self.dir / "CTestTestfile.cmake").write_text(
            'add_test(t sh -c "exit 77")\nset_tests_properties(t PROPERTIES SKIP_RETURN_CODE 77)\n')
        self.known.append(release.Check("long/t", ["ctest", "--test-dir", str(self.dir)]))
        self.assertEqual(self.release(), (1, []))
        self.assertEqual(release.Checks(self.dir / "checks", "").result(self.known[0]).outcome, release.SKIPPED)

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
