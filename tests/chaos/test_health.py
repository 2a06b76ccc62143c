#!/usr/bin/env python3
"""The status check of rig/health.py, on constructed histories."""

import unittest

from rig.health import NS, Sample, judge
from rig.room import Answer


def put(asked, answered, result="ok", conn="1"):
    return Answer(asked * NS, answered * NS, "put", result, conn)


def counts(puts, named=(), excused=()):
    """(problems, outages) with one sample a second. `named`: the seconds at which the status has a problem."""
    problems, outages = judge([Sample(t * NS, "full" if t in named else "") for t in range(30)], puts, dict(excused))
    return len(problems), outages


class Health(unittest.TestCase):
    def test_unreported_outages(self):
        self.assertEqual(counts([put(2, 9)]), (1, 1))
        self.assertEqual(counts([put(t, t, "no-room") for t in range(2, 9)]), (1, 1))

    def test_reported_outage(self):
        self.assertEqual(counts([put(2, 20)], named=range(6, 19)), (0, 1))

    def test_report_starts_late_or_ends_early(self):
        self.assertEqual(counts([put(2, 20)], named=range(9, 20)), (1, 1))
        self.assertEqual(counts([put(2, 20)], named=range(4, 8)), (1, 1))

    def test_short_waits_and_idle_clients(self):
        self.assertEqual(counts([put(2, 6), put(20, 21)]), (0, 0))

    def test_other_puts_succeed(self):
        self.assertEqual(counts([put(2, 10), put(6, 6)]), (0, 0))

    def test_proxy_fault_excuses_only_its_own_time(self):
        self.assertEqual(counts([put(2, 12)], excused={"1": [(2 * NS, 10 * NS)]}), (0, 0))
        self.assertEqual(counts([put(2, 25)], excused={"1": [(2 * NS, 10 * NS)]}), (1, 1))

    def test_proxy_fault_excuses_only_its_own_puts(self):
        self.assertEqual(counts([put(2, 12), put(2, 12, conn="2")], excused={"1": [(2 * NS, 10 * NS)]}), (1, 1))


if __name__ == "__main__":
    unittest.main()
