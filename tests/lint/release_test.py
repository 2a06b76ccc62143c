"""scripts/release repeats only the checks whose inputs have changed, keeps failures, and can be stopped.
scripts/hunt divides its time, takes its steps in turn, resumes, and keeps its findings."""

import contextlib
import io
import multiprocessing
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

from cbtest.testing import until

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "scripts"))
import check_results  # noqa: E402
import check_table  # noqa: E402
import checks  # noqa: E402
import hunt  # noqa: E402
import release  # noqa: E402


class Scripted(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.known = []

    def stand_in(self, name, script="", **more):
        return checks.Check(name, ("sh", "-c", f"cd {self.dir}; echo {name} >>ran; {script}"), **more)

    def add(self, name, script="", **more):
        self.known.append(self.stand_in(name, script, **more))
        return self.known[-1]


class Hunt(Scripted):
    def setUp(self):
        super().setUp()
        self.source, self.is_committed, self.last_runs = "abc", True, {}

    def hunt(self, *arguments):
        """Returns the exit status and the names of the steps that ran. Only mutants do not repeat."""
        (self.dir / "ran").write_text("")
        steps = [hunt.Step(check, check.group != "mutants",
                           last_run=lambda name=check.name: self.last_runs.get(name, 0)) for check in self.known]
        status = hunt.main(list(arguments),
                           hunt.Hunt(self.dir / "hunt", lambda: self.source, lambda: self.is_committed, steps))
        return status, (self.dir / "ran").read_text().split()

    def test_a_mutant_is_tried_once_for_each_source_and_a_finding_stays(self):
        self.add("mutants/found")
        self.add("mutants/missed", "test -e fixed")
        self.assertEqual(self.hunt("1"), (1, ["mutants/found", "mutants/missed"]))
        (self.dir / "fixed").touch()
        self.assertEqual(self.hunt("1"), (1, ["mutants/missed"]))
        [finding] = (self.dir / "hunt/findings").iterdir()
        finding.unlink()
        self.assertEqual(self.hunt("1"), (0, []))
        self.source = "def"
        self.assertEqual(self.hunt("0"), (0, []))
        self.assertEqual(self.hunt("1"), (0, ["mutants/found", "mutants/missed"]))

    def test_kinds_take_turns_and_seeds_repeat(self):
        self.add("seeds/new", "test $(grep -c seeds ran) -lt 3")
        self.add("mutants/found")
        self.assertEqual(self.hunt("1"), (1, ["seeds/new", "mutants/found", "seeds/new", "seeds/new"]))
        self.assertEqual(self.hunt("1", "mutants"), (1, []))

    def test_experiments_take_turns_also_across_sources(self):
        for name in "abc":
            self.add(f"chaos/{name}", f"test $(wc -l <ran) -lt 3 || {{ kill {os.getpid()}; exec sleep 60; }}")
        self.assertEqual(self.hunt("1"), (0, ["chaos/a", "chaos/b", "chaos/c"]))  # the third is interrupted
        self.source = "def"
        self.assertEqual(self.hunt("1"), (0, ["chaos/c", "chaos/a", "chaos/b"]))

    def test_a_failed_experiment_comes_before_those_that_have_passed(self):
        stop = f"kill {os.getpid()}; exec sleep 60"
        self.add("chaos/passes", f"test ! -e failed || {{ {stop}; }}")
        self.add("chaos/fails", "test -e failed || ! touch failed")
        self.assertEqual(self.hunt("1"), (1, ["chaos/passes", "chaos/fails", "chaos/passes"]))
        self.assertEqual(self.hunt("1"), (1, ["chaos/fails", "chaos/passes"]))

    def test_the_long_test_with_the_oldest_result_is_first(self):
        self.last_runs = {"long/new": 3, "long/old": 2}
        for name in "new", "old", "never":
            self.add(f"long/{name}", "false")
        self.is_committed = False
        self.assertEqual(self.hunt("1"), (0, []))
        self.is_committed = True
        self.assertEqual(self.hunt("1"), (1, ["long/never", "long/old", "long/new"]))

    def test_a_truncated_line_loses_only_its_result(self):
        self.add("mutants/a")
        self.add("mutants/b")
        self.hunt("1")
        ledger = self.dir / "hunt/results.jsonl"
        ledger.write_text(ledger.read_text()[:-9])
        self.assertEqual(self.hunt("1"), (0, ["mutants/b"]))
        self.assertEqual(self.hunt("1"), (0, []))

    def test_a_skip_is_no_finding(self):
        self.add("long/a", "exit 77")
        self.assertEqual(self.hunt("1"), (0, ["long/a"]))

    def test_a_failed_build_is_one_finding(self):
        build = self.stand_in("preset/fuzz", "false")
        self.add("fuzz/a", needs=(build,))
        self.add("fuzz/b", needs=(build,))
        self.assertEqual(self.hunt("1"), (1, ["preset/fuzz"]))


class Table(unittest.TestCase):
    def test_each_input_exists(self):
        """After a file has moved, its former path would silently match nothing."""
        rows = *check_table.ALSO_READS.values(), check_table.IMAGE, check_table.FROM_SOURCE, check_table.QUICK_TESTS
        paths = {path.removeprefix(":!") for row in (*rows, check_table.FUZZERS) for path in row}
        self.assertEqual([path for path in paths if not any(checks.ROOT.glob(path))], [])

    def test_files_that_no_script_names_are_inputs(self):
        ledger = check_table.Test("sim_tool_ledger", "tests/sim", [], {"LABELS": ["unit"]})
        with unittest.mock.patch.object(check_table, "tests_of", return_value=[ledger]):
            [check] = check_table.with_thread_sanitizer()
        self.assertLessEqual({"tests/tsan.supp", "tests/lint/lintlib.py"}, set(check.inputs))
        upgrade = check_table.Test("upgrade_old_scripts_1", "tests/system/upgrade", [], {})
        self.assertIn("tests/system/docs/CMakeLists.txt", upgrade.inputs())  # it builds parse_command
        self.assertIn("tests/system/jobs/CMakeLists.txt", check_table.QUICK_TESTS)  # it has a quick test's arguments


class Release(Scripted):
    def setUp(self):
        super().setUp()
        self.clone = self.dir / "clone"
        self.clone.mkdir()
        self.git("init")
        self.commit("src/a.c")

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=t", "-c", "user.email=t@example.org", "-c", "commit.gpgsign=false",
                        *words], cwd=self.clone, check=True, capture_output=True)

    def commit(self, *paths):
        for path in paths:
            (self.clone / path).parent.mkdir(parents=True, exist_ok=True)
            with (self.clone / path).open("a") as file:
                file.write("# a change\n")
        self.git("add", "--all")
        self.git("commit", "--message=change")

    def results(self):
        return check_results.Results(self.dir / "cache", self.clone)

    def release(self, *arguments):
        """Returns the exit status and the names of the checks that ran, sorted."""
        (self.dir / "ran").write_text("")
        status = release.main(list(arguments), self.known, self.results())
        return status, sorted((self.dir / "ran").read_text().split())

    def add_test(self, folder, name, text):
        """Adds a stand-in with the inputs that the real table gives to a test with this script."""
        script = self.dir / f"{name}.py"
        script.write_text(text)
        self.add(f"long/{name}", inputs=check_table.Test(name, folder, [str(script)], {}).inputs())

    def test_a_commit_repeats_only_the_checks_with_that_input(self):
        (self.dir / "helper.py").write_text('PAGE = "docs/operations/tls.md#changing-the-ca"\n')
        self.add("ci/all")
        self.add_test("tests/system/jobs", "jobs_a", "")
        self.add_test("tests/system/jobs", "jobs_b", "")
        self.add_test("tests/system/tls", "tls_page", "import helper\n")
        self.add_test("tests/package", "package_install", "")
        everything = sorted(check.name for check in self.known)
        self.assertEqual(self.release(), (0, everything))
        self.assertEqual(self.release(), (0, []))
        for path, repeated in {"tests/system/jobs/a.py": ["ci/all", "long/jobs_a", "long/jobs_b"],
                               "docs/operations/tls.md": ["ci/all", "long/package_install", "long/tls_page"],
                               "docs/operations/backup.md": ["ci/all", "long/package_install"],
                               "CONTRIBUTING.md": ["ci/all"],
                               "tests/support/cbtest/cluster.py": everything,
                               "src/a.c": everything}.items():
            with self.subTest(path):
                self.commit(path)
                self.assertEqual(self.release(), (0, repeated))
        self.git("revert", "--no-edit", "HEAD")
        self.assertEqual(self.release(), (0, []))
        self.git("clone", ".", "../second")
        self.clone = self.dir / "second"
        self.assertEqual(self.release(), (0, []))

    def test_a_test_in_an_unknown_folder_depends_on_the_whole_tree(self):
        self.add_test("tests/new", "new", "")
        self.release()
        self.commit("CONTRIBUTING.md")
        self.assertEqual(self.release(), (0, ["long/new"]))

    def test_another_command_is_another_check(self):
        self.add("a/a")
        self.release()
        self.known = [self.stand_in("a/a", "false")]
        self.assertEqual(self.release(), (1, ["a/a"]))

    def test_another_command_of_a_need_repeats_the_check(self):
        for script in "true", "true -DCB_LTO=OFF":
            self.known = [self.stand_in("a/a", needs=(self.stand_in("preset/a", script),))]
            self.assertEqual(self.release(), (0, ["a/a", "preset/a"]))

    def test_a_result_counts_only_for_the_same_settings(self):
        self.add("a/a")
        (self.clone / ".git/info").mkdir(exist_ok=True)
        (self.clone / ".git/info/exclude").write_text("build\n")
        cache = self.clone / "build/release/CMakeCache.txt"
        cache.parent.mkdir(parents=True)
        for text, ran in (("CB_LTO:BOOL=OFF\n", ["a/a"]), ("CB_LTO:BOOL=ON\n", ["a/a"]),
                          ("CB_LTO:BOOL=ON\nCMAKE_C_FLAGS:STRING=-w\n", ["a/a"]),
                          ("CB_DEPS_PREFIX:PATH=/another/clone\nCB_LTO:BOOL=ON\n", []),
                          ("CMAKE_C_COMPILER:FILEPATH=/build/cc\n", ["a/a"]),
                          (f"CMAKE_C_COMPILER:FILEPATH={self.clone}/build/cc\n", [])):
            cache.write_text(text)
            self.assertEqual(self.release(), (0, ran))
        with unittest.mock.patch.dict(os.environ, CBTEST_AIMS="only this one"):
            self.assertEqual(self.release(), (0, ["a/a"]))

    def test_a_new_file_differs_from_the_commit_even_if_git_hides_it(self):
        self.git("config", "status.showUntrackedFiles", "no")
        (self.clone / "src/b.c").touch()
        self.assertRaises(SystemExit, self.release)

    def test_a_truncated_result_is_no_result(self):
        check = self.add("a/a")
        self.release()
        os.truncate(self.results().file(check, "json"), 5)
        self.assertEqual(self.release(), (0, ["a/a"]))

    def test_an_unusable_cache_is_an_error(self):
        self.add("a/a")
        (self.dir / "cache").touch()
        self.assertRaises(SystemExit, self.release)

    def test_a_failure_is_kept_until_a_retry_or_a_change(self):
        fails = self.add("a/fails", "test -e fixed", inputs=("src",))
        self.add("a/needs", needs=(fails,), inputs=("src",))
        self.add("a/skips", "test -e installed || exit 77")
        self.assertEqual(self.release(), (1, ["a/fails", "a/skips"]))
        (self.dir / "installed").touch()
        self.assertEqual(self.release("--list"), (1, []))
        self.assertEqual(self.release(), (1, ["a/skips"]))
        self.commit("src/a.c")
        self.assertEqual(self.release("*fails"), (1, ["a/fails"]))
        (self.dir / "fixed").touch()
        self.assertEqual(self.release(), (1, ["a/skips"]))
        self.assertEqual(self.release("--retry"), (0, ["a/fails", "a/needs"]))
        self.assertEqual(self.release("--again", "a/skips"), (0, ["a/skips"]))
        self.assertRaises(SystemExit, self.release, "c/*")
        with contextlib.redirect_stdout(io.StringIO()) as table:
            self.release()
        log = self.results().file(fails, "failure-1.log")
        self.assertRegex(table.getvalue(), f"a/fails +passed.*{log}")
        self.assertTrue(log.exists())

    def test_a_need_runs_whenever_a_check_is_due(self):
        build = self.stand_in("preset/a", "touch built", inputs=("src",))
        self.add("a/a", "rm built", needs=(build,))
        self.assertEqual(self.release(), (0, ["a/a", "preset/a"]))
        self.assertEqual(self.release(), (0, []))
        self.commit("README.md")
        self.assertEqual(self.release(), (0, ["a/a", "preset/a"]))

    def test_no_result_counts_if_the_source_changes_meanwhile(self):
        self.add("a/edits", "test -e once || echo >>clone/src/a.c; touch once")
        self.assertRaises(SystemExit, self.release)
        self.assertRaises(SystemExit, self.release)  # a file differs from the commit
        self.git("checkout", ".")
        self.assertEqual(self.release(), (0, ["a/edits"]))

    def test_no_result_counts_after_a_checkout_that_was_undone(self):
        self.commit("src/a.c")
        self.add("a/a", "cd clone; git checkout -q HEAD~; git checkout -q -")
        self.assertRaises(SystemExit, self.release)

    def test_an_old_pass_does_not_count_for_a_repetition(self):
        self.add("a/a", needs=(self.stand_in("preset/a", "test ! -e broken"),))
        self.assertEqual(self.release()[0], 0)
        (self.dir / "broken").touch()
        with contextlib.redirect_stdout(io.StringIO()) as table:
            self.assertEqual(self.release("--again"), (1, ["preset/a"]))
        self.assertRegex(table.getvalue(), "preset/a +failed +[0-9]")

    def test_each_test_of_ctest_has_its_result_and_a_skip_is_no_pass(self):
        # The sample skips on purpose, because ctest then exits with 0.
        statuses = {"passes": 0, "fails": 1, "skips": 77}
        (self.dir / "CTestTestfile.cmake").write_text("".join(
            f'add_test({name} sh -c "exit {status}")\nset_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77)\n'
            for name, status in statuses.items()))
        ctest = "ctest", "--test-dir", str(self.dir), "--no-tests=error", "-R"
        self.known = [checks.Check(f"long/{name}", (*ctest, name)) for name in (*statuses, "missing")]
        self.assertEqual(self.release(), (1, []))
        self.assertEqual([self.results().get(check).outcome for check in self.known],
                         ["passed", "failed", "skipped", "failed"])

    def test_checks_run_side_by_side_unless_they_are_alone_or_share_a_lock(self):
        # The first two poll for each other. The others fail if they meet during their sleep.
        for own, other in "12", "21":
            meet = f"touch {own}; timeout 20 sh -c 'until test -e {other}; do sleep 0.05; done'"
            self.add(f"pair/{own}", f"mkdir in-{own}; {meet} && rmdir in-{own}")
            self.add(f"locked/{own}", "mkdir in-lock && sleep 0.2 && rmdir in-lock", locks=frozenset("a"))
        self.add("alone/a", "sleep 0.1; ! ls -d in-*", slots=checks.SLOTS, seconds=1)
        self.assertEqual(self.release()[0], 0)

    def test_the_longest_is_first_and_its_last_pass_gives_its_length(self):
        for name, seconds in ("short", 1), ("long", 500), ("middle", 50):
            self.add(f"a/{name}", seconds=seconds, slots=checks.SLOTS)
        self.assertEqual(self.release("--minutes=2"), (1, ["a/middle", "a/short"]))
        self.assertEqual((self.dir / "ran").read_text().split(), ["a/middle", "a/short"])
        self.release()
        self.commit("src/a.c")
        self.assertEqual(self.release("--minutes=2")[0], 0)

    def add_slow(self):
        # The sleep keeps the check running until it is stopped; nothing waits for its end.
        self.add("a/passes", slots=checks.SLOTS)
        self.add("a/slow", "test -e quick || { echo $$ >pid.new; mv pid.new pid; exec sleep 60; }")

    def check_only_slow_is_left(self):
        self.assertRaises(ProcessLookupError, os.kill, int((self.dir / "pid").read_text()), 0)
        (self.dir / "quick").touch()
        self.assertEqual(self.release(), (0, ["a/slow"]))

    def test_a_signal_loses_only_the_running_check(self):
        self.add_slow()
        first = multiprocessing.get_context("fork").Process(target=self.release)
        first.start()
        until("the slow check runs", 20, (self.dir / "pid").exists)
        os.kill(first.pid, signal.SIGTERM)
        first.join()
        self.check_only_slow_is_left()

    def test_the_time_limit_stops_a_check_that_takes_longer_than_expected(self):
        self.add_slow()
        self.release("a/passes")
        self.assertEqual(self.release("--minutes=0.05"), (1, ["a/slow"]))
        self.assertEqual(self.release("--minutes=0.05"), (1, []))  # it is now known to take longer
        self.check_only_slow_is_left()

    def has_exited(self):
        try:
            return ") Z " in pathlib.Path(f"/proc/{int((self.dir / 'pid').read_text())}/stat").read_text()
        except (FileNotFoundError, ProcessLookupError):
            return True

    def interrupt(self, number, script):
        """Sends the signal to the queue when the script has called `ready`, and waits for that shell's exit."""
        (self.dir / "check.sh").write_text(f"ready() {{ echo $$ >pid.new; mv pid.new pid; }}; {script}")
        self.add("a/a", "sh check.sh; true")
        first = multiprocessing.get_context("fork").Process(target=self.release)
        first.start()
        until("the check runs", 20, (self.dir / "pid").exists)
        os.kill(first.pid, number)
        until("the check has exited", 20, self.has_exited)
        first.join()

    def test_a_killed_queue_leaves_no_check_running(self):
        self.interrupt(signal.SIGKILL, "ready; exec sleep 60")

    def test_a_process_that_ignores_the_signal_is_killed(self):
        with unittest.mock.patch.object(checks, "CLEANUP_SECONDS", 0, create=True):
            self.interrupt(signal.SIGTERM, "trap '' TERM; ready; exec sleep 60")

    def test_a_stopped_check_has_time_to_clean_up(self):
        # The short sleep stands for the cleanup, which lasts longer than the check's first process.
        self.interrupt(signal.SIGTERM, "trap 'sleep 0.3; touch clean; exit' TERM; ready; while :; do sleep 0.05; done")
        self.assertTrue((self.dir / "clean").exists())

    def test_the_lock_of_a_killed_queue_lasts_until_its_checks_have_ended(self):
        # flock fails while the lock is held. The short sleep lets the killed queue exit first.
        self.interrupt(signal.SIGKILL, "trap 'sleep 0.3; flock -n cache/lock true || touch held; exit' TERM; ready; "
                       "while :; do sleep 0.05; done")
        self.assertTrue((self.dir / "held").exists())

    def test_a_finished_check_leaves_no_process(self):
        self.add("a/a", "sleep 60 & echo $! >pid")
        self.assertEqual(self.release(), (0, ["a/a"]))
        self.assertTrue(self.has_exited())


if __name__ == "__main__":
    unittest.main(buffer=True)
