#!/usr/bin/env python3
"""`cmake --install` lays down every page of the manual, and its links and those of released programs work."""

import pathlib
import re
import subprocess
import sys
import tempfile

from cbtest import ROOT, testing


def the_installed_manual(options):
    with tempfile.TemporaryDirectory(dir=options.work) as prefix:
        subprocess.run(["cmake", "--install", options.bin.parent, "--component", "docs", "--prefix", prefix],
                       check=True)
        manual = pathlib.Path(prefix, "share/doc/coolbeans")
        pages = [page.relative_to(ROOT / "docs") for page in (ROOT / "docs").rglob("*.md")]
        testing.equal([page for page in pages if not (manual / page).exists()], [], "missing pages")
        testing.check("](index.md)" in (manual / "README.md").read_text(), "the README lost its links")
        packaged = (ROOT / "deploy/debian/coolbeans.install").read_text().split()
        folders = [f"usr/{path.relative_to(prefix)}" for path in manual.iterdir() if path.is_dir()]
        testing.equal([folder for folder in folders if folder not in packaged], [], "folders that the package lacks")
        released = re.findall(r"^\w+/(\S+)", (ROOT / "tests/lint/released_links.txt").read_text(), re.M)
        (manual / "released.md").write_text("".join(f"[a]({link})\n" for link in released))
        subprocess.run([sys.executable, ROOT / "tests/lint/links.py", manual], check=True)


if __name__ == "__main__":
    testing.main([the_installed_manual])
