"""Shared by the benchmarks: options, alternating rounds, and Markdown tables of medians and ratios."""

import pathlib
import statistics
import subprocess
import time

from cbtest import generator, testing
from cbtest.cluster import Cluster

TMPFS = pathlib.Path("/dev/shm/coolbeans-bench")
QUANTILES = {"p50": "p50_us", "p99": "p99_us", "p99.9": "p99_9_us"}


def parser(description):
    p = testing.parser(description)
    p.add_argument("--rounds", type=int, default=5)
    p.add_argument("--seconds", type=float, default=3, help="the length of one round of one server")
    p.add_argument("--tmpfs", dest="work", action="store_const", const=TMPFS, help=f"keep all data in {TMPFS}")
    return p


def build(options, *targets):
    """Builds these helpers beside the programs of --bin, because scripts/run and scripts/test leave them out."""
    folder = options.bin.parent
    if not (folder / "CMakeCache.txt").exists():
        return
    has_tests = "CB_TESTS:BOOL=ON" in (folder / "CMakeCache.txt").read_text()
    steps = [] if has_tests else [["-DCB_TESTS=ON", folder]]
    for words in *steps, ["--build", folder, "--target", *targets]:
        done = subprocess.run(["cmake", *words], capture_output=True, text=True, check=False)
        testing.check(done.returncode == 0, f"cannot build {', '.join(targets)}; see tests/bench/README.md:\n"
                                            f"{done.stdout[-2000:]}{done.stderr[-2000:]}")


def parse(p):
    testing.end_by_sigterm()
    options = testing.parse(p)
    build(options, "no_io_uring", "slow_disk", "small_map")
    return options


class PackagedCluster(Cluster):
    """Its proxies cannot use io_uring, as under the packaged unit."""

    def add_proxy(self, name, *args, host=None):
        super().add_proxy(name, *args, host=host)
        self.prefix[name] = [self.bin.parent / "bench/no_io_uring"]


def cycle(clients, backlog=1000):
    """Returns the load of this many producers and as many workers. Without a limit the producers would run ahead."""
    return ["cycle", "-P", clients, "-C", clients, "--backlog", backlog]


def load(options, address, *arguments, program=None):
    """Runs a load generator for one round, and returns its JSON."""
    return generator.run(options.bin, address, *arguments, "--time", f"{round(options.seconds * 1000)}ms",
                         "--warm-up", "300ms", program=program, timeout=options.seconds + 600)


def last_command(figures):
    """Returns the command that completes a job in this load."""
    return "put" if figures["command"] == "put" else "delete"


def columns(figures):
    """Returns {"jobs/s": N, "put p99 ms": N, ...} for the JSON of a load generator."""
    commands = figures["commands"]
    latencies = {f"{name} {quantile} ms": commands[name][key] / 1000
                 for name in commands for quantile, key in QUANTILES.items()}
    return {"jobs/s": commands[last_command(figures)]["rate"], **latencies}


def cpu_seconds(pid):
    """Returns the CPU time of all threads of a process. /proc has it only in steps of 10 ms."""
    return time.clock_gettime(~pid << 3 | 2)  # the clock that clock_getcpuclockid(3) returns


def alternate(options, subjects, measure):
    """Returns {name: measure(subject)} for each round. The order rotates, so that no subject is always first."""
    names, results = list(subjects), []
    for _ in range(options.rounds):
        results.append({name: measure(subjects[name]) for name in names})
        names = names[1:] + names[:1]
    return results


def number(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def spread(values):
    """Formats the median and the range."""
    values = sorted(values)
    low, text, high = map(number, (values[0], statistics.median(values), values[-1]))
    return text if low == high else f"{text} [{low} to {high}]"


def ratio(results, a, b, key):
    """Formats a / b, taken within each round."""
    return spread(r[a][key] / max(r[b][key], 1e-9) for r in results)


def cell(results, name, key, against=None):
    """Formats a figure of all rounds. For `against` = (a, b) it adds a / b within each round."""
    if key not in results[0][name]:
        return ""
    text = spread(r[name][key] for r in results)
    if against:
        text += f" ({ratio(results, *against, key)})"
    return text


def row(*cells):
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def header(*titles):
    print()
    row(*titles)
    print("|" + "---|" * len(titles), flush=True)
