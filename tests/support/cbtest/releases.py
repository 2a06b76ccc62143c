"""Reads tests/releases.txt, and builds the programs of the last release from git history, once for each host.

    tests/run -m cbtest.releases

Prints the folder of the programs. It is in ~/.cache/coolbeans, or in $CBTEST_CACHE.
"""

import collections
import fcntl
import os
import shutil
import subprocess

from cbtest import CACHE, ROOT, testing

Release = collections.namedtuple("Release", "commit level")


def read_table(text):
    """Returns {version: Release}, oldest first."""
    rows = (line.split() for line in text.splitlines() if line.strip() and not line.startswith("#"))
    return {version: Release(commit, int(level)) for version, commit, level in rows}


TABLE = read_table((ROOT / "tests/releases.txt").read_text())
LAST = list(TABLE)[-1]  # the only one that tests run
GIT = ["git", "-C", ROOT, "-c", "safe.directory=*"]
CANNOT_LOAD = 127  # the exit status of the dynamic linker
PROGRAMS = ("coolbeans-node", "coolbeans-proxy", "coolbeans")
# The last -O wins. The tests need an old release's behaviour, not its speed, and this halves the build time.
UNOPTIMISED = '#!/bin/sh\nexec "$@" -O0 -g0\n'
# For a libraft that scripts/setup has built.
ENVIRONMENT = {**os.environ, "PKG_CONFIG_PATH": f"{ROOT}/build/deps/lib/pkgconfig:{os.getenv('PKG_CONFIG_PATH', '')}"}


def skip_without(version):
    commit = TABLE[version].commit
    if subprocess.run([*GIT, "cat-file", "-e", commit + "^{commit}"], capture_output=True, check=False).returncode:
        testing.skip(f"commit {commit} is not in this clone; run 'git fetch --unshallow'")


def needs(version):
    """Marks a test function that runs the last release. CTest builds it first; see cbtest.marks."""
    def mark(test):
        test.precondition = lambda: skip_without(version)
        return test
    return mark


def _build(into, commit):
    shutil.rmtree(into, ignore_errors=True)
    source, build, launcher = into / "source", into / "build", into / "unoptimised"
    source.mkdir(parents=True)
    archive = subprocess.run([*GIT, "archive", commit], stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)
    launcher.write_text(UNOPTIMISED)
    launcher.chmod(0o755)
    for words in (["-S", source, "-B", build, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Debug", "-DCB_TESTS=OFF",
                   "-DCB_WERROR=OFF", f"-DCMAKE_C_COMPILER_LAUNCHER={launcher}"],
                  ["--build", build, "-j", "2", "--target", *PROGRAMS]):
        done = subprocess.run(["cmake", *words], env=ENVIRONMENT, capture_output=True, text=True, check=False)
        testing.check(done.returncode == 0, f"cannot build {commit}:\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    (build / "bin").rename(into / "bin")
    shutil.rmtree(build)
    shutil.rmtree(source)


def _starts(program):
    """A cached program may need a library of a deleted clone, or of the system before an upgrade."""
    if not program.exists():
        return False
    return subprocess.run([program, "--version"], capture_output=True, check=False).returncode != CANNOT_LOAD


def programs(_options, version):
    """Returns the folder with the release's programs."""
    testing.check(version == LAST, f"a test may run only the last release, {LAST}, and not {version}")
    is_marked = os.environ.get("CBTEST_RELEASES", LAST) == LAST  # CTest sets it from the marks
    testing.check(is_marked, "the test runs the last release, so it needs @releases.needs(releases.LAST)")
    folder, commit = CACHE / "releases", TABLE[version].commit
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / f"{commit}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not _starts(folder / commit / "bin/coolbeans-node"):
            _build(folder / commit, commit)
    return folder / commit / "bin"


if __name__ == "__main__":
    chosen = testing.parser(__doc__).parse_args()
    skip_without(LAST)
    print(programs(chosen, LAST))
