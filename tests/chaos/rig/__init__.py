"""The driver of the chaos rig. What every driver of real daemons shares lies in tests/e2e/lib."""

import pathlib
import sys

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TESTS / "e2e"))
sys.path.append(str(TESTS))
