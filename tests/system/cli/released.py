#!/usr/bin/env python3
"""Checks that the commands, flags, JSON keys and exit codes of releases 0.2.0 and 0.3.0 still work.

released-VERSION.json was written by this script, with --record VERSION and that release's programs as --bin.
"""

import json
import os
import pathlib
import re
import socket
import subprocess

from cbtest import testing
from cbtest.dev import dev_cluster
from cbtest.testing import check, equal, until

HERE = pathlib.Path(__file__).parent

# Run in this order, and only append: the records of all releases are checked in one run.
# DEV selects a cluster of three; nothing listens at DEAD.
SCRIPT = """
--version; --help; nonsense; cluster; cluster --help; cluster nonsense; status --nonsense; status extra
cluster new ca n1=127.0.0.1; cluster new ca n1=127.0.0.1; cluster new ca; cluster new ca2 n1
cluster bundle --dir ca proxy web; cluster bundle --dir ca cook web; cluster renew --dir ca --days 9
cluster renew --dir ca nobody; install ca/n1.bundle --root . --no-start; install ca/n1.bundle --root . --fresh
install missing --root .; install
status DEV --json; status DEV --counters; status DEV --survives 2; status --nodes DEAD --json; status --nodes x
status DEV --nodes DEAD; status --dir missing; members DEV --force --no-wait --patience 9s; members --nodes DEAD
doctor --nodes DEAD --json; can-stop n1 DEV; can-stop n9 DEV; can-stop DEV; can-stop n1 --nodes DEAD
upgrade-plan DEV --to 9; upgrade-plan --nodes DEAD; stop-safely n9 DEV -- false; stop-safely DEV
put t a DEV --json; put t b -a PROXY --delay 1h --priority 1 --ttr 9; put t c -a DEAD; put t c -a DEAD --delay x
put * x DEV; tubes DEV --json; tubes -a DEAD; tubes DEV --sort x; tubes DEV -a PROXY; jobs t DEV --json -n 1
jobs missing DEV; show 1 DEV --json; show 1 DEV --raw; show 99 DEV; show x DEV; top DEV --json -n 1 --interval 100ms
tail t -a DEAD; dashboard -a DEAD; bury 1 DEV --json; kick t DEV --json; kick 1 DEV --json; kick DEV
pause t 0 DEV --json; pause t x DEV; pause missing 1 DEV
backup saved DEV; backup DEV; verify saved; verify missing; tubes --from saved --json; jobs t --from saved --json
tubes --from saved DEV; export binlog DEV; export binlog --from saved; export other --from saved DEV
restore saved DEV; restore saved DEV --add; restore saved -a DEAD; restore saved --data-dir new
restore saved --data-dir new --as n1=DEAD; import binlog -a PROXY --tube t; import missing DEV
recover; recover --data-dir missing -y
delete 1 DEV --json; delete 1 DEV --json; clear t DEV; clear t DEV -y --json
bench cycle -a PROXY -n 20 -P 1 -C 1 --json; bench nonsense -a PROXY; bench put -a DEAD
add n4 DEV; add DEV; move n1 DEV; replace n9 n8=DEAD DEV; remove n9 DEV; remove n3 DEV; transfer-leader n9 DEV
transfer-leader n1 DEV --force; dev kill n3 DEV; doctor DEV --json; remove n3 DEV --force
dev kill n9 DEV; dev nonsense DEV; dev --nodes 2 DEV; dev DEV
policy set p max-attempts=1 dead-letter=failed unique=body DEV --json; policy set p nonsense=1 DEV; policy set p DEV
policy list DEV --json; put p a DEV --json; policy show p DEV --json; policy export DEV; policy apply missing DEV
policy unset p unique DEV --json; policy unset missing DEV; policy list --nodes DEAD; redrive p DEV --json; redrive DEV
member list DEV --json; member remove n9 DEV; member add DEV; serve --health -b missing; serve --nonsense; help serve
"""
# A pause now holds on an unknown tube. Releases up to 0.4.0 failed, and the tube's next job ran.
CORRECTED = {"pause missing 1 DEV": 0}


def run(options, *words, cwd=None):
    return subprocess.run([options.bin / "coolbeans", *words], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          env={**os.environ, "COOLBEANS_IDENTITY": "none"}, cwd=cwd, timeout=90, check=False)


def flags_in_help(options, *command):
    """Yields (command, flags) for each command. A flag that takes a value ends with "="."""
    text = run(options, *([*command, "--help"] if command else ["help", "--all"])).stdout
    rows = re.findall(r"(?m)^ {2,6}(?:(-\w), )?(--[\w-]+)( \S)?", text)
    if rows:
        yield " ".join(command), " ".join(f + "=" * bool(value) for *names, value in rows for f in names if f)
        return
    for name in re.findall(r"(?m)^  ([a-z-]+(?: [a-z]+)?)  ", text):
        yield from flags_in_help(options, *name.split())


def keys_of(value, path=""):
    """Returns the path of every key. The names of counters come from the nodes, so they are left out."""
    if isinstance(value, list):
        return {key for item in value for key in keys_of(item, path + "[]")}
    if isinstance(value, dict) and not path.endswith(".counters"):
        return {key for name, item in value.items() for key in {f"{path}.{name}"} | keys_of(item, f"{path}.{name}")}
    return set()


def play(options, lines):
    """Yields (line, exit status, JSON keys) for each command line."""
    with dev_cluster(options, "released") as cluster, socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        until("three healthy members", 30, lambda: cluster.report()["survives"] == 1)
        values = {"DEV": "--dir=.", "PROXY": cluster.listen, "DEAD": f"127.0.0.1:{dead.getsockname()[1]}"}
        for line in lines:
            done = run(options, *re.sub("|".join(values), lambda m: values[m[0]], line).split(), cwd=cluster.dir)
            check("Sanitizer" not in done.stderr, done.stderr)
            keys = keys_of(json.loads(done.stdout)) if "--json" in line else ()
            yield line, done.returncode, " ".join(sorted(keys))


def records():
    return [json.loads(path.read_text()) for path in sorted(HERE.glob("released-*.json"))]


def record(options):
    lines = re.split(r"; |\n", SCRIPT.strip())
    runs = ",\n".join("  " + json.dumps(result) for result in play(options, lines))
    flags = json.dumps(dict(flags_in_help(options)), indent=2)
    (HERE / f"released-{options.record}.json").write_text(f'{{"flags": {flags},\n"runs": [\n{runs}\n]}}\n')


def commands_and_flags(options):
    commands = sorted({item for release in records() for item in release["flags"].items()})
    for command, flags in commands:
        switches = [f for f in flags.split() if not f.endswith("=")]
        equal(run(options, *command.split(), *switches).returncode, 0, f"{command} {switches}")  # the last is --help
    for command, flag in {(command, f[:-1]) for command, flags in commands for f in flags.split() if f.endswith("=")}:
        error = run(options, *command.split(), flag).stderr
        check("needs an argument" in error, f"{command} {flag}: {error}")


def exit_codes_and_json_keys(options):
    releases = [release["runs"] for release in records()]
    results = list(play(options, [line for line, _, _ in max(releases, key=len)]))
    for recorded in releases:
        for (line, status, keys), (old_line, old_status, old_keys) in zip(results, recorded):
            equal((line, status), (old_line, CORRECTED.get(old_line, old_status)), "the exit status")
            equal(set(old_keys.split()) - set(keys.split()), set(), f"JSON keys that {line} no longer prints")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--record", metavar="VERSION", help="write that record instead of checking any")
    arguments = testing.parse(parser)
    testing.main([record] if arguments.record else [commands_and_flags, exit_codes_and_json_keys], arguments)
