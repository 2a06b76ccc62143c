"""Each long test runs in the release check or in one part of the hunt.

usage: long_tests.py BUILD_DIR
"""

import fnmatch
import json
import re
import subprocess
import sys

from cbtest import ROOT

TABLE = "tests/hunt.txt"


def main(build):
    listing = subprocess.check_output(["ctest", "--test-dir", f"{build}/tests", "-C", "long", "--show-only=json-v1"])
    tests = {test["name"]: {item["name"]: item["value"] for item in test["properties"]}
             for test in json.loads(listing)["tests"]}
    parts = re.findall(r"^  ([a-z-]+) ", subprocess.check_output([ROOT / "scripts/hunt", "--help"], text=True), re.M)
    findings = []
    for part, *patterns in map(str.split, re.findall(r"^[a-z].*", (ROOT / TABLE).read_text(), re.M)):
        findings += [f"{TABLE}: scripts/hunt has no part {part}"] * (part not in parts)
        findings += [f"{TABLE}: no test matches {name}" for name in patterns if not fnmatch.filter(tests, name)]
    for name, properties in tests.items():
        labels = set(properties.get("LABELS", ()))
        if "long" in labels and len(labels) != 2:
            findings.append(f"{name} must run in one place, but has the labels {sorted(labels)}; see {TABLE}")
    return "\n".join(findings) or 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
