#!/usr/bin/env python3
"""Checks the output of --version, and where the build gets the commit from."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from cbtest import ROOT, testing
from cbtest.testing import check, equal

SCRIPT = pathlib.Path("src/common/version/commit.cmake")


def output(*words, **how):
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True, **how).stdout


def all_programs_print_version_commit_and_feature_level(options):
    version = re.search(r"project\(coolbeans VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    for program in "coolbeans", "coolbeans-node", "coolbeans-proxy":
        line = output(options.bin / program, "--version")
        check(re.fullmatch(rf"{program} {version} \(commit [\w.+-]+, feature level \d+\)\n", line), line)


def the_commit_has_several_sources(options):
    with tempfile.TemporaryDirectory(dir=options.work) as folder:
        repository, header = pathlib.Path(folder, "repository"), pathlib.Path(folder, "header")
        clean = {key: value for key, value in os.environ.items() if not key.startswith(("GIT_", "CB_COMMIT"))}

        def git(*words):
            return output("git", "-c", "user.name=t", "-c", "user.email=t@example.org", *words, cwd=repository,
                          env=clean).strip()

        def commit(tree=repository, **env):
            output(shutil.which("cmake"), f"-DSOURCE={tree}", f"-DHEADER={header}", "-P", tree / SCRIPT,
                   env={**clean, **env})
            return header.read_text().split('"')[1]

        def add(name, text):
            (repository / name).parent.mkdir(parents=True, exist_ok=True)
            (repository / name).write_text(text)
            git("add", name)
            git("commit", "--no-gpg-sign", "-qm", "add")

        repository.mkdir()
        git("init", "-q")
        add(".gitattributes", (ROOT / ".gitattributes").read_text())
        # This tree may itself come from `git archive`.
        add(SCRIPT, re.sub(r'archived "\w+"', 'archived "$Format:%H$"', (ROOT / SCRIPT).read_text()))
        equal(commit(), "unknown", "in another project's repository")
        add("proto/queue.proto", "")
        head = git("rev-parse", "--short=7", "HEAD")
        equal(commit(), head, "in a checkout")
        equal(commit(PATH=folder), "unknown", "without git")
        equal(commit(CB_COMMIT="abc"), "abc", "with CB_COMMIT")
        git("archive", "--prefix=archived/", "-o", "../archive.tar", "HEAD")
        output("tar", "-xf", "archive.tar", cwd=folder)
        equal(commit(pathlib.Path(folder, "archived"), PATH=folder), head, "from git archive")
        (repository / "proto/queue.proto").write_text("changed")
        equal(commit(), head + "-dirty", "with changes")


if __name__ == "__main__":
    testing.main([all_programs_print_version_commit_and_feature_level, the_commit_has_several_sources])
