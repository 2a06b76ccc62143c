"""The test runner: options, assertions, deadlines and isolation. A script ends with testing.main([...])."""

import argparse
import ctypes
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import time
import traceback

from cbtest import ROOT

SKIPPED = 77  # the exit status that CTest counts as a skip
PROMISED_REPLY_S = 5  # P14
CLONE_NEWNET = 0x40000000
NAMESPACES = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


class Failure(AssertionError):
    pass


def check(condition, text):
    if not condition:
        raise Failure(text)


def equal(got, wanted, what):
    check(got == wanted, f"{what}: got {got!r}, wanted {wanted!r}")


def until(what, seconds, condition, every=0.02):
    """The first true value of condition(), asked again and again; a failure after `seconds`."""
    end = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() >= end:
            raise Failure(f"{what}: not within {seconds} s (last: {value!r})")
        time.sleep(every)


_began = time.monotonic()


def say(text):
    """One line with the seconds since the start: long steps show that they move."""
    print(f"[{time.monotonic() - _began:6.1f}] {text}", flush=True)


def figure(name, value):
    """Prints a measurement whose limit depends on the host. tests/bench/goals.py has that limit."""
    say(f"figure {name} {value:.3f}")


def skip(reason):
    """Ends the script as skipped. tests/skips.txt must list the test."""
    print(f"skipped: {reason}")
    sys.exit(SKIPPED)


def need(*programs):
    for program in programs:
        if not shutil.which(program):
            skip(f"{program} is missing; run scripts/setup")


def long(test):
    """Marks a test function that is too slow for CI. CTest gives it the label long; see cbtest.marks."""
    return test


def e2e(test):
    """Marks a test function of a `short` script that is too slow for the sanitizers, or needs root."""
    return test


def isolate():
    """Runs the script again as the first process of new network, mount and PID namespaces, or skips it.

    Call it first. Every process and mount of the script then ends with the script.
    """
    if os.getpid() == 1 and os.environ.pop("CBTEST_ISOLATED", None):
        end_by_sigterm()  # the first process ignores signals that it does not handle
        return
    need("setpriv", "unshare", "ip")
    probe = subprocess.run([*NAMESPACES, "true"], capture_output=True, text=True, check=False)
    if probe.returncode != 0:
        skip(f"cannot create namespaces: {probe.stderr.strip()}")
    os.execvpe("setpriv", ["setpriv", "--pdeathsig=KILL", *NAMESPACES, sys.executable, *sys.argv],
               {**os.environ, "CBTEST_ISOLATED": "1"})


def _use_own_network():
    """Without the right to do so, the test shares the machine's loopback, where cbtest.ports keeps tests apart."""
    if shutil.which("ip") and ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def parser(description):
    p = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("tests", nargs="*", help="names of tests; all when none is given")
    p.add_argument("--without", action="append", default=[], metavar="TEST", help="leave this test out")
    p.add_argument("--bin", type=pathlib.Path, default=ROOT / "build/release/bin", help="the folder of the programs")
    p.add_argument("--work", type=pathlib.Path, help="folder for the clusters (default: ../work beside --bin)")
    p.add_argument("--seed", type=int, default=int(os.environ.get("SEED", "0")) or random.getrandbits(31))
    p.add_argument("--keep", action="store_true", help="keep the clusters' folders")
    p.add_argument("--host-network", action="store_true", help="do not create a network namespace")
    return p


def parse(p):
    """Returns the options. Call it before starting threads: it also moves the script to its own network."""
    options = p.parse_args()
    options.bin = options.bin.resolve()
    options.work = (options.work or options.bin.parent / "work").resolve()
    options.work.mkdir(parents=True, exist_ok=True)
    if not options.host_network:
        _use_own_network()
    print(f"SEED={options.seed}", flush=True)
    return options


def end_by_sigterm():
    """For drivers that are run under timeout(1): what they have started ends with them."""
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))


def _run(test, options):
    name, began = test.__name__, time.monotonic()
    say(f"--- {name}")
    try:
        test(options)
    except Exception:  # the verdict of one test must not keep the next from running
        traceback.print_exc()
        sys.stderr.flush()
        say(f"FAILED {name}")
        return False
    say(f"ok {name} ({time.monotonic() - began:.1f} s)")
    return True


def main(tests, options=None):
    """Runs the tests that were asked for, all of them even after a failure; exits with the verdict."""
    options = options or parse(parser(sys.modules["__main__"].__doc__))
    chosen = [t for t in tests if t.__name__ in (options.tests or [t.__name__]) and t.__name__ not in options.without]
    unknown = {*options.tests, *options.without} - {t.__name__ for t in tests}
    if unknown or not chosen:
        print(f"no such test: {', '.join(sorted(unknown))}; there are: {', '.join(t.__name__ for t in tests)}")
        sys.exit(2)
    for test in chosen:  # a later skip would hide the failures before it
        if hasattr(test, "precondition"):
            test.precondition()
    failed = [t.__name__ for t in chosen if not _run(t, options)]
    say(f"{len(chosen) - len(failed)} of {len(chosen)} passed" + (f", failed: {', '.join(failed)}" if failed else ""))
    sys.exit(1 if failed else 0)
