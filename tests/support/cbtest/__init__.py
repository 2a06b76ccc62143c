"""The support package of all tests that start daemons. tests/README.md describes its modules."""

import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[3]
# Holds what several clones can share: built releases, and the results of checks. Nothing depends on its contents.
CACHE = pathlib.Path(os.environ.get("CBTEST_CACHE") or pathlib.Path.home() / ".cache/coolbeans").resolve()
