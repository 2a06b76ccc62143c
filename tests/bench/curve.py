#!/usr/bin/env python3
"""Measures the latency of a put against the offered load, and draws it.

    tests/run tests/bench/curve.py [--rounds 3] [--seconds 3] [--svg docs/pictures/capacity.svg] [RATE...]

Fifty proxies with TLS have 16 producers and 16 workers each. The nodes are 1 ms apart, and a sync takes 2 ms. The load
is an open loop, so a put's time counts from when it was due.
"""

import math
import pathlib
import statistics

import rounds
from cbtest import generator
from cbtest.bundles import FleetBundles
from cbtest.distance import start_far_apart
from cbtest.slow_disks import slow_down_syncs
from cbtest.testing import equal

PROXIES, CLIENTS_EACH = 50, 16
RATES = [250, 500, 1000, 2000, 4000, 8000]
LEADER = "the leader's CPU us per cycle"
KEYS = ["jobs/s", "put p50 ms", "put p99 ms", LEADER]
LINES = {"put p50 ms": ("median", "#1f6feb"), "put p99 ms": ("99th percentile", "#bc4c00")}
LEFT, RIGHT, TOP, BOTTOM = 64, 490, 44, 270
MS_TICKS = [3, 10, 30, 100, 300, 1000]


def measure(options, c, rate):
    leader = c.leader()
    figures = rounds.load(options, ",".join(c.proxies.values()), *rounds.cycle(PROXIES * CLIENTS_EACH, backlog=10_000),
                          "--rate", rate, "--server", c.pids()[leader], "--keep")
    equal(c.leader(), leader, "the leader after the round")
    return {**rounds.columns(figures), LEADER: generator.cpu_us(figures, "delete")}


def place(value, ticks, first, last):
    """Returns the coordinate of a value on a logarithmic axis."""
    share = math.log(min(max(value, ticks[0]), ticks[-1]) / ticks[0]) / math.log(ticks[-1] / ticks[0])
    return round(first + share * (last - first), 1)


def draw(medians):
    """Returns an SVG picture of {rate: figures}."""
    rates = list(medians)
    parts = ['<title>The time of a put against the load</title>',
             '<rect x="0.5" y="0.5" width="519" height="329" rx="10" fill="#f6f7f3" stroke="#d5d8d0"/>',
             '<text x="16" y="26" text-anchor="start">time of a put, ms</text>',
             f'<text x="{(LEFT + RIGHT) // 2}" y="316">offered cycles a second</text>']
    for ms in MS_TICKS:
        y = place(ms, MS_TICKS, BOTTOM, TOP)
        parts += [f'<path d="M{LEFT} {y}H{RIGHT}" stroke="#d5d8d0"/>',
                  f'<text x="{LEFT - 8}" y="{y + 5}" text-anchor="end">{ms:,}</text>']
    for rate in rates:
        if math.log2(rate / rates[0]).is_integer():
            parts.append(f'<text x="{place(rate, rates, LEFT, RIGHT)}" y="{BOTTOM + 22}">{rate:,}</text>')
    for number, (key, (label, color)) in enumerate(LINES.items()):
        points = " ".join(f"{place(rate, rates, LEFT, RIGHT)},{place(figures[key], MS_TICKS, BOTTOM, TOP)}"
                          for rate, figures in medians.items())
        parts += [f'<polyline points="{points}" fill="none" stroke="{color}" stroke-width="2.5"/>',
                  f'<text x="{300 + 120 * number}" y="26" fill="{color}">{label}</text>']
    return ('<svg xmlns="http://www.w3.org/2000/svg" width="520" height="330" viewBox="0 0 520 330" role="img"\n'
            '     font-family="system-ui, sans-serif" font-size="15" text-anchor="middle" fill="#1f2328">\n'
            + "".join(f"  {part}\n" for part in parts) + "</svg>\n")


def sweep(options, rates):
    """Prints the table, and writes the picture to options.svg."""
    # On a shared host the proxies can starve the nodes into elections.
    with rounds.PackagedCluster(options, "curve", "--election-ms", 2000, proxies=PROXIES, start=False) as c:
        c.use_tls(FleetBundles(c))
        slow_down_syncs(c, options.bin, 0.002)
        start_far_apart(c, 0.001)
        measure(options, c, rates[0])  # a new cluster is still creating its log files
        results = rounds.alternate(options, {rate: rate for rate in rates}, lambda rate: measure(options, c, rate))
    rounds.header("offered cycles/s", "completed", *KEYS[1:])
    for rate in rates:
        rounds.row(f"{rate:,}", *(rounds.cell(results, rate, key) for key in KEYS))
    if options.svg:
        options.svg.write_text(draw({rate: {key: statistics.median(r[rate][key] for r in results) for key in LINES}
                                     for rate in rates}))


def main():
    p = rounds.parser(__doc__)
    p.add_argument("--svg", type=pathlib.Path, help="write the picture to this file")
    p.set_defaults(rounds=3, work=rounds.TMPFS)
    options = rounds.parse(p)
    sweep(options, sorted(map(int, options.tests)) or RATES)


if __name__ == "__main__":
    main()
