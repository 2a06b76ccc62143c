#!/usr/bin/env python3
"""All due times of seeded expressions, in ten zones over three years, agree with croniter and Python's zoneinfo.

usage: compare.py DUE_TIMES COUNT [SEED]

croniter supplies the matching days and times of day, and zoneinfo converts them. The deliberate differences:

1. As in Vixie cron, a day must match both day fields if one of them begins with *, as */2 does. Otherwise either is
   enough, also if one lists every day.
2. When the clock changes, the rule of calendar.h applies (see instants).
"""

import array
import functools
import itertools
import random
import subprocess
import sys
from datetime import datetime, timedelta, timezone
from zoneinfo import ZoneInfo

from croniter import croniter

ZONES = ["UTC", "Europe/Berlin", "Europe/Dublin", "America/New_York", "America/Santiago", "America/Nuuk",
         "Australia/Lord_Howe", "Asia/Kathmandu", "Africa/Casablanca", "Pacific/Chatham"]
MONTHS = "- jan feb mar apr may jun jul aug sep oct nov dec".split()
WEEKDAYS = "SUN MON TUE WED THU FRI SAT".split()
SECOND, DAY = timedelta(seconds=1), timedelta(days=1)


def field(rng, low, high, stars, names=None):
    def item():
        a, b = sorted(rng.sample(range(low, high + 1), 2))
        if names and rng.random() < 0.3:
            a, b = names[a], names[b]
        return rng.choice([f"{a}", f"{a}", f"{b}", f"{a}-{b}", f"{a}-{b}/{rng.randint(1, high)}"])

    if rng.random() < stars:
        return rng.choice(["*", "*", f"*/{rng.randint(2, high)}"])
    return ",".join(item() for _ in range(rng.choice([1, 1, 2, 3])))


@functools.cache
def matches(expression, start, end):
    return set(itertools.takewhile(lambda t: t < end, croniter(expression, start - SECOND).all_next(datetime)))


def days_of(day, month, weekday, start, end):
    # One field at a time, because of difference 1. January has every day of the month.
    days = {t.day for t in matches(f"0 0 {day} * *", datetime(2001, 1, 1), datetime(2001, 2, 1))}
    months = {t.month for t in matches(f"0 0 1 {month} *", datetime(2001, 1, 1), datetime(2002, 1, 1))}
    weekdays = {t.weekday() for t in matches(f"0 0 * * {weekday}", datetime(2001, 1, 1), datetime(2001, 1, 8))}
    combine = all if "*" in (day[0], weekday[0]) else any
    dates = (start + DAY * i for i in range((end - start).days))
    return [d for d in dates if d.month in months and combine([d.day in days, d.weekday() in weekdays])]


@functools.cache
def instants(local, zone, is_fixed):
    first, second = (int(local.replace(tzinfo=zone, fold=fold).timestamp()) for fold in (0, 1))
    if first > second:  # the clock skips this time
        return instants(local + 60 * SECOND, zone, True) if is_fixed else []
    return [first] if is_fixed or first == second else [first, second]


def expected(days, times, zone, minute):
    is_fixed = minute[0] != "*" and len({t // 3600 for t in times}) < 24
    result = []
    for day in days:
        first, last = instants(day, zone, False), instants(day + DAY - SECOND, zone, False)
        if len(first) == len(last) == 1 and last[0] - first[0] == 86399:
            due = list(map(first[0].__add__, times))
        else:
            due = sorted({s for t in times for s in instants(day + t * SECOND, zone, is_fixed)})
        result += due[1:] if due[:1] == result[-1:] else due
    return result


def main(program, count, seed=1):
    print(f"SEED={seed}")
    rng, total, done = random.Random(int(seed)), 0, 0
    while done < int(count):
        fields = [field(rng, 0, 59, 0.05), field(rng, 0, 23, 0.2), field(rng, 1, 31, 0.6),
                  field(rng, 1, 12, 0.6, MONTHS), field(rng, 0, 6, 0.6, WEEKDAYS)]
        year = rng.choice([2026, 2037])  # Debian's files list transitions until 2037, and have a rule for later
        start, end = datetime(year, 1, 1), datetime(year + 3, 1, 1)
        days = days_of(*fields[2:], start, end)
        times = sorted((t - start).seconds for t in matches(f"{fields[0]} {fields[1]} * * *", start, start + DAY))
        done += bool(days)
        for zone in map(ZoneInfo, ZONES if days else []):
            limits = [str(instants(t, zone, True)[0] - 1) for t in (start, end)]
            actual = array.array("q", subprocess.check_output([program, " ".join(fields), zone.key, *limits])).tolist()
            wanted = expected(days, times, zone, fields[0])
            if actual != wanted:
                at = datetime.fromtimestamp(min(set(actual) ^ set(wanted)), timezone.utc)
                sys.exit(f"'{' '.join(fields)}' in {zone} differs at {at}")
            total += len(actual)
    print(f"{total} due times of {count} expressions agree")


if __name__ == "__main__":
    main(*sys.argv[1:])
