#!/usr/bin/env python3
"""Proves that coolbeans answers what beanstalkd answers: random scripts of several connections and the
scenarios of numbered behaviours, each against both, compared byte for byte (ids, times, the process's own masked).

  differential.py --seeds 200 [--start N]         random scripts against a new cluster
  differential.py --scenarios [NAME ...]          scenarios/*.bt
  differential.py --target HOST:PORT ...          a cluster that runs already
  differential.py --namespace ...                 inside a namespace, while another one is under load
  differential.py --beanstalkd-twice ...          beanstalkd on both sides: tests this harness
  differential.py --self-test                     also plants divergences, which must be found

Without --seeds and --scenarios it runs both. Exit status 1 when something differs."""

import contextlib
import os
import pathlib
import shutil
import sys
import time

import planted
import scenario
import script
import tandem
from cbtest import testing
from cbtest.beanstalk import Client
from server import Server, beanstalkd, coolbeans, namespace

HERE = os.path.dirname(os.path.abspath(__file__))


def parse():
    parser = testing.parser(__doc__)
    parser.add_argument("--seeds", type=int, help="how many random scripts")
    parser.add_argument("--start", type=int, default=1, help="the first seed")
    parser.add_argument("--scenarios", nargs="*", metavar="NAME", help="scenarios (all without a name)")
    parser.add_argument("--target", help="HOST:PORT of a running proxy that nobody else uses")
    parser.add_argument("--beanstalkd-twice", action="store_true")
    parser.add_argument("--namespace", action="store_true")
    parser.add_argument("--self-test", action="store_true")
    parser.set_defaults(host_network=parser.parse_args().target is not None)
    # Replies are compared here, not disks: in memory, no command waits for an fsync.
    if os.path.isdir("/dev/shm") and shutil.disk_usage("/dev/shm").free > 2 << 30:
        parser.set_defaults(work=pathlib.Path("/dev/shm"))
    return testing.parse(parser)


def other_side(arguments):
    if arguments.beanstalkd_twice:
        return beanstalkd(arguments)
    if arguments.target:
        return contextlib.nullcontext(Server("coolbeans", Client(arguments.target)))
    return namespace(arguments) if arguments.namespace else coolbeans(arguments)


def repeat_line(arguments, seed):
    side = f"--target {arguments.target}" if arguments.target else f"--bin {arguments.bin}"
    side += " --namespace" * arguments.namespace
    twice = " --beanstalkd-twice" * arguments.beanstalkd_twice
    return f"tests/run tests/differential/differential.py --seeds 1 --start {seed} {side}{twice}"


def random_scripts(left, right, arguments):
    """How many scripts differed, and the exceptions that were seen."""
    failed, saw = 0, set()
    began = time.monotonic()
    for seed in range(arguments.start, arguments.start + arguments.seeds):
        steps = script.make(seed)
        difference, first = tandem.run(left, right, steps)
        saw |= first.saw
        if difference is not None:
            failed += 1
            print("seed %d differs: %s" % (seed, difference))
            shorter = tandem.shrink(left, right, steps)
            difference, last = tandem.run(left, right, shorter)
            print("  the shortest script found:")
            for line in last.transcript if difference else first.transcript[-30:]:
                print("    " + line)
            print("  again: " + repeat_line(arguments, seed), flush=True)
        if seed % 50 == 0:
            print("seed %d, %.0f s" % (seed, time.monotonic() - began), flush=True)
    print("%d random scripts, %d differ" % (arguments.seeds, failed), flush=True)
    return failed, saw


def exceptions():
    """Item -> reason."""
    found = {}
    with open(os.path.join(HERE, "exceptions.txt"), encoding="utf-8") as file:
        for line in file:
            if line.strip() and not line.startswith("#"):
                item, reason = line.strip().split(" ", 1)
                found[int(item)] = reason
    return found


def unexplained(saw, version, arguments):
    """Complains about items that differ without being in the list, and those listed that do not differ."""
    if arguments.beanstalkd_twice:
        return 0
    listed = exceptions()
    new = sorted(saw - set(listed))
    expected = {item for item, reason in listed.items() if version == "1.12" or not reason.startswith("(1.12 only)")}
    gone = sorted(expected - saw)
    for item in new:
        print("item %d differs and is not in exceptions.txt" % item)
    whole = arguments.scenarios == [] and arguments.seeds
    for item in gone if whole else []:
        print("item %d is in exceptions.txt and does not differ any more" % item)
    return len(new) + (len(gone) if whole else 0)


def main():
    arguments = parse()
    if arguments.self_test:
        return planted.self_test(arguments)
    if arguments.seeds is None and arguments.scenarios is None:
        arguments.seeds, arguments.scenarios = 200, []
    failed, saw = 0, set()
    with beanstalkd(arguments) as left, other_side(arguments) as right:
        left.clean()
        right.clean()
        if arguments.scenarios is not None:
            fails, saw_there = scenario.run_all(HERE, arguments.scenarios, left, right)
            failed, saw = failed + fails, saw | saw_there
        if arguments.seeds:
            fails, saw_there = random_scripts(left, right, arguments)
            failed, saw = failed + fails, saw | saw_there
    return 1 if failed + unexplained(saw, left.version, arguments) else 0


if __name__ == "__main__":
    sys.exit(main())
