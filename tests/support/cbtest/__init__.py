"""The support package of all tests that start daemons. tests/README.md describes its modules."""

import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[3]
