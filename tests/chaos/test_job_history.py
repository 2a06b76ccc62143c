#!/usr/bin/env python3
"""The comparison of rig/job_records.py accepts true records of constructed histories, and rejects altered ones."""

import base64
import unittest

from rig.job_records import Comparison, Seen, body_of

S = 1_000_000_000
A, B = "10.88.0.1:1001", "10.88.0.1:1002"
TOKEN = "0123456789abcdef" * 2
PUT = f"tube=red token={TOKEN} len=50 ttr=120"
# A releases the job with the error text "12...", and B deletes it and then sends "16...".
LINES = f"""# from 1 {A}
# from 2 {B}
{10 * S} {10 * S} 3 put ok id=1 {PUT}
{11 * S} {11 * S} 1 reserve ok id=1 token={TOKEN}
{12 * S} {12 * S} 1 other ok id=1
{13 * S} {13 * S} 1 release ok id=1
{14 * S} {14 * S} 2 reserve ok id=1 token={TOKEN}
{15 * S} {15 * S} 2 delete ok id=1
{16 * S} {16 * S} 2 other ok id=1"""


def step(name, attempt, worker=None, at=None):
    return {"step": name, "attempt": attempt, "worker": worker, "error": at and str(at * S)}


PUT_STEP, FIRST = step("put", 0), [step("reserved", 1, A), step("error", 1, A, 12), step("released", 1)]
SECOND = [step("reserved", 2, B), step("deleted", 2), step("error", 2, B, 16)]


def record(**changes):
    body = body_of(Seen(LINES.splitlines()).put_of(1))
    return {"id": 1, "tube": "red", "size": 50, "body_base64": base64.b64encode(body), "end": "deleted", "reserves": 2,
            "put_ms": 10_000, "steps_dropped": 0, "timeline": [PUT_STEP, *FIRST, *SECOND], **changes}


def agrees(*records, since_s=0, lines=LINES, tubes=("red",)):
    comparison = Comparison(Seen(lines.splitlines()), tubes, int(since_s * 1000), 0)
    for each in records:
        comparison.add(each)
    return not comparison.finish().wrong


class Records(unittest.TestCase):
    def test_true_record(self):
        self.assertTrue(agrees(record()))

    def test_altered_fields(self):
        for change in ({"id": 2}, {"tube": "blue"}, {"size": 51}, {"body_base64": "AAAA"}, {"body_base64": ""},
                       {"end": "expired"}, {"end": "unknown"}, {"reserves": 1}, {"reserves": 3}):
            self.assertFalse(agrees(record(**change)), change)

    def test_each_step_is_needed_once(self):
        steps = record()["timeline"]
        for i in range(len(steps) - 1):
            self.assertFalse(agrees(record(timeline=steps[:i] + steps[i + 1:])), f"without {steps[i]}")
        for i in range(len(steps)):
            self.assertFalse(agrees(record(timeline=steps[:i + 1] + steps[i:])), f"twice {steps[i]}")

    def test_text_on_another_attempt(self):
        for moved in step("error", 1, A, 12), step("error", 2, B, 12):
            self.assertFalse(agrees(record(timeline=[PUT_STEP, FIRST[0], FIRST[2], *SECOND, moved])))

    def test_text_is_needed_once_a_later_change_is_acknowledged(self):
        without = record(timeline=[PUT_STEP, *FIRST, *SECOND[:2]])
        self.assertTrue(agrees(without))
        later = f"\n{17 * S} {17 * S} 2 reserve ok id=2 token=other\n{18 * S} {18 * S} 2 bury ok id=2"
        self.assertFalse(agrees(without, lines=LINES + later))

    def test_attempt_that_reached_no_client(self):
        for end, is_possible in ("connection-lost", True), ("released", False):
            steps = [PUT_STEP, step("reserved", 1, B), step(end, 0), *FIRST, *SECOND]
            self.assertEqual(agrees(record(timeline=steps)), is_possible, end)

    def test_number_of_records(self):
        self.assertFalse(agrees())
        self.assertFalse(agrees(record(), record()))
        self.assertTrue(agrees(tubes=()))
        self.assertFalse(agrees(record(), tubes=()))

    def test_put_without_a_reply(self):
        lines = LINES.replace(f"{10 * S} 3 put ok id=1", "- 3 put unknown")
        self.assertTrue(agrees(record(), lines=lines))
        self.assertFalse(agrees(lines=lines))

    def test_gap_excuses_only_what_came_before_it(self):
        self.assertTrue(agrees(since_s=20))
        self.assertFalse(agrees(since_s=13.5))
        self.assertTrue(agrees(record(timeline=SECOND, body_base64=""), since_s=13.5))
        self.assertFalse(agrees(record(timeline=SECOND, body_base64=""), since_s=9))
        self.assertTrue(agrees(record(body_base64=""), since_s=13.5))  # a member that lags leaves bodies out
        self.assertFalse(agrees(record(body_base64=""), since_s=9))
        self.assertFalse(agrees(record(timeline=[*SECOND, SECOND[2]]), since_s=20))

    def test_put_that_the_member_dates_after_its_claim(self):
        self.assertFalse(agrees(record(put_ms=20_100, body_base64=""), since_s=20))
        self.assertTrue(agrees(record(put_ms=20_600, timeline=SECOND, end="unknown"), since_s=20))
        self.assertFalse(agrees(record(put_ms=21_100, timeline=SECOND, end="unknown"), since_s=20))


if __name__ == "__main__":
    unittest.main()
