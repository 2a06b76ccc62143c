#!/usr/bin/env python3
"""Builds the programs of an earlier release (by default the first) from git history, once per build folder.

    tests/e2e/first_release.py --into build/release/first-release [--commit COMMIT]
"""

import argparse
import pathlib
import shutil
import subprocess
import sys

COMMIT = "29a3497"
GIT = ["git", "-C", str(pathlib.Path(__file__).resolve().parents[2]), "-c", "safe.directory=*"]
SKIPPED = 77  # what CTest takes for a skip: a shallow clone has no history to build from
PROGRAMS = ("coolbeans-node", "coolbeans-proxy", "coolbeans")


class Missing(Exception):
    pass


def skip_without():
    """For tests, first of all."""
    if subprocess.run([*GIT, "cat-file", "-e", COMMIT + "^{commit}"], capture_output=True, check=False).returncode != 0:
        print(f"skipped: the first release, commit {COMMIT}, isn't in this clone: 'git fetch --unshallow' brings it")
        sys.exit(SKIPPED)


def take_out(into, commit):
    """Its sources, without touching the work tree."""
    archive = subprocess.run([*GIT, "archive", commit], capture_output=True, check=False)
    if archive.returncode != 0:
        raise Missing(f"release {commit} can't be taken from this clone: {archive.stderr.decode().strip()}")
    into.mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", into], input=archive.stdout, check=True)


def run(log, *command):
    with log.open("ab") as out:
        if subprocess.run(command, stdout=out, stderr=out, check=False).returncode != 0:
            raise Missing(f"the release can't be built here: see {log}")


def programs(into, commit=COMMIT):
    """The folder with its programs."""
    done = into / "bin"
    if done.exists():
        return done
    shutil.rmtree(into, ignore_errors=True)
    take_out(into / "source", commit)
    log = into / "build.log"
    run(log, "cmake", "-S", into / "source", "-B", into / "build", "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Release",
        "-DCB_TESTS=OFF", "-DCB_LTO=OFF")
    run(log, "cmake", "--build", into / "build", "--target", *PROGRAMS)
    (into / "build" / "bin").rename(done)
    shutil.rmtree(into / "build")
    shutil.rmtree(into / "source")
    return done


if __name__ == "__main__":
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--into", type=pathlib.Path, required=True)
    p.add_argument("--commit", default=COMMIT)
    options = p.parse_args()
    skip_without()
    try:
        print(programs(options.into.resolve(), options.commit))
    except Missing as error:
        sys.exit(f"FAILED: {error}")
