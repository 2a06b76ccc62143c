"""Builds the programs of an earlier release from git history, once for each host.

    tests/run -m cbtest.releases COMMIT

Prints the folder of the programs. It is in ~/.cache/coolbeans, or in $CBTEST_CACHE.
"""

import fcntl
import os
import shutil
import subprocess

from cbtest import CACHE, ROOT, testing

FIRST, SECOND, THIRD, FOURTH, FIFTH = "29a3497", "4865a57", "2f245bae", "2a020ae0", "42e8bb6f"  # 0.1.0 to 0.5.0
SIXTH, SEVENTH = "b500893e", "390ddb1c"
LAST = SEVENTH
GIT = ["git", "-C", ROOT, "-c", "safe.directory=*"]
CANNOT_LOAD = 127  # the exit status of the dynamic linker
PROGRAMS = ("coolbeans-node", "coolbeans-proxy", "coolbeans")
# The last -O wins. The tests need an old release's behaviour, not its speed, and this halves the build time.
UNOPTIMISED = '#!/bin/sh\nexec "$@" -O0 -g0\n'
# For a libraft that scripts/setup has built.
ENVIRONMENT = {**os.environ, "PKG_CONFIG_PATH": f"{ROOT}/build/deps/lib/pkgconfig:{os.getenv('PKG_CONFIG_PATH', '')}"}


def skip_without(commit=FIRST):
    if subprocess.run([*GIT, "cat-file", "-e", commit + "^{commit}"], capture_output=True, check=False).returncode:
        testing.skip(f"commit {commit} is not in this clone; run 'git fetch --unshallow'")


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


def programs(_options, commit=FIRST):
    """Returns the folder with the release's programs."""
    folder = CACHE / "releases"
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / f"{commit}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not _starts(folder / commit / "bin/coolbeans-node"):
            _build(folder / commit, commit)
    return folder / commit / "bin"


if __name__ == "__main__":
    chosen = testing.parser(__doc__).parse_args()
    for wanted in chosen.tests or [FIRST]:
        skip_without(wanted)
        print(programs(chosen, wanted))
