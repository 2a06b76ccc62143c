"""Measures looking at a large queue, and clearing one, beside `coolbeans bench cycle`. Wants an idle machine.

looking    Periods with one question a second (tubes, jobs, the page's requests, in turn) alternate with quiet ones.
sharing    Ten users of a shared dashboard load its views once a second, without other load. Each tube has
           failed and retrying jobs. Then a browser opens each view.
grouping   One tube has all jobs, in groups of ten, and its newest group is blocked.
clearing   One tube is cleared; then the same load runs alone, to show what the machine does anyway.
"""

import contextlib
import itertools
import json
import pathlib
import signal
import statistics
import sys
import time
import urllib.request

from cbtest import ROOT, dashboard, testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.jobs import block_group, fill, grouped_body
from cbtest.ports import free_address
from cbtest.testing import check, equal, say, until
from cbtest.tool import Tool

sys.path.insert(0, str(ROOT / "tests/system/jobs"))
from browser import Browser  # noqa: E402

ANSWER_MS, LOSS_PERCENT, WAIT_MS = 200, 5, 100
BODY = b"x" * 100
SCRIPTS = [path.name for path in (ROOT / "src/ctl/dashboard/page").rglob("*.js")]
SECRET = "0123456789abcdef"
WORKERS = 500
# The link of each view, its rows, and its requests.
VIEWS = [("", "#tube-rows", ["overview?sort=jobs&history=1", "schedules"]),
         ("tube-7", "#job-rows", ["overview?sort=jobs&tube=tube-7", "policy?tube=tube-7", "jobs?tube=tube-7"]),
         ("?view=failed", "#failure-job-rows", ["overview", "jobs?condition=failed&order=newest"]),
         ("?view=retrying", "#failure-job-rows", ["overview", "jobs?condition=retrying&order=newest"]),
         ("?view=activity", "#activity-rows", ["overview?sort=runs"]),
         ("?view=workers", "#worker-rows", ["overview", "workers"])]


def deletes(client):
    return int(client.stats()["cmd-delete"])


@contextlib.contextmanager
def load(options, cluster, client):
    """Yields a dictionary, which has the load's figures afterwards."""
    figures, before = {}, deletes(client)
    words = "cycle", "--producers", 32, "--consumers", 64, "--time", "1h", "--warm-up", 0, "--keep", "--json"
    with Tool(options, "--address", cluster.listen).running("bench", *words) as bench:
        until("the load", 60, lambda: deletes(client) > before + 1000)
        yield figures
        bench.send_signal(signal.SIGINT)
        figures.update(json.loads(bench.communicate(timeout=120)[0]))


def took_ms(work):
    began = time.monotonic()
    work()
    return (time.monotonic() - began) * 1000


def open_page(url):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for name in "", "page.css", *SCRIPTS, "overview?sort=jobs&tube=tube-7", "jobs?tube=tube-7":
        with direct.open(url + name) as answer:
            answer.read()


def looking(options):
    with Cluster(options, "looking") as cluster, Client(cluster.listen) as client:
        tool = Tool(options, "--proxy", cluster.listen)
        fill(client, [f"tube-{i}" for i in range(options.tubes)], options.jobs // options.tubes, BODY)
        equal(len(tool.json("tubes", "tube-")["tubes"]), options.tubes, "tubes")
        with tool.dashboard() as url, load(options, cluster, client):
            questions = {"tubes": lambda: tool("tubes"), "jobs": lambda: tool("jobs", "tube-7"), "page": lambda: open_page(url)}
            times, rates = {name: [] for name in questions}, {True: [], False: []}
            for turn in range(options.rounds):
                for name, ask in questions.items():
                    for asks in turn % 2 == 0, turn % 2 == 1:
                        began, before = time.monotonic(), deletes(client)
                        if asks:
                            times[name].append(took_ms(ask))
                        time.sleep(max(0, began + 1 - time.monotonic()))  # the rest of the period
                        rates[asks].append((deletes(client) - before) / (time.monotonic() - began))
    for name, ms in times.items():
        say(f"{name}: median {statistics.median(ms):.0f} ms, longest {max(ms):.0f} ms")
    quiet = statistics.mean(rates[False])
    losses = [100 * (a - b) / quiet for a, b in zip(rates[False], rates[True])]
    loss, error = statistics.mean(losses), statistics.stdev(losses) / len(losses) ** 0.5
    say(f"the load does {quiet:.0f} jobs/s, and loses {loss:.1f} % (standard error {error:.1f})")
    check(max(map(max, times.values())) <= ANSWER_MS, f"an answer took more than {ANSWER_MS} ms")
    check(loss <= LOSS_PERCENT, f"the load lost more than {LOSS_PERCENT} %")


def cpu_s(pid):
    return sum(int(path.read_text().split()[0]) for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def fail_every_tenth(workers, jobs):
    """One connection would need a commit for each job."""
    fates = b"bury %d 0\r\n", b"release %d 0 3600\r\n"
    turns = list(zip(range(10, jobs + 1, 10), itertools.cycle(workers)))
    for job, worker in turns:
        worker.send(b"reserve-job %d\r\n" % job + fates[job // 10 % 2] % job)
    for _, worker in turns:
        for _ in "RESERVED", BODY, "BURIED or RELEASED":
            worker.line()


def open_views(address, headers):
    """Returns the milliseconds that each view takes in a new page."""
    times = []
    with Browser() as page:
        page.send_headers(headers)
        for link, rows, _ in VIEWS:
            page.get("about:blank")
            times.append(took_ms(lambda: (page.get(f"http://{address}/#{link}"), page.sees(f"{rows} tr", ""))))
            say(f"#{link} in a browser: {times[-1]:.0f} ms")
    return times


def sharing(options):
    with Cluster(options, "sharing", "--scrub=0", nodes=1) as cluster, cluster.client() as client:
        fill(client, [f"tube-{i}" for i in range(options.tubes)], options.jobs // options.tubes, BODY)
        workers = [cluster.client() for _ in range(WORKERS)]
        fail_every_tenth(workers, options.jobs)
        for worker in workers:
            worker.send(b"reserve\r\n")
        (secret := cluster.dir / "secret").write_text(SECRET)
        dashboard.start(cluster, "--listen", address := free_address(), "--user-header=User", "--secret-file", secret)
        users = [dashboard.Visitor(address, {"User": f"user-{i}", "X-Coolbeans-Secret": SECRET}) for i in range(10)]
        total = users[0].get("overview")["total"]
        equal((total["failed"], total["retrying"]), (options.jobs // 20,) * 2, "failed and retrying jobs")
        pid, times = cluster.process["n1"].pid, []
        began, before = time.monotonic(), cpu_s(pid)
        for second in range(1, 3 * options.rounds + 1):
            paths = VIEWS[second % len(VIEWS)][2]
            times += [took_ms(lambda: [user.get(path) for path in paths]) for user in users]
            time.sleep(max(0, began + second - time.monotonic()))  # an open page refreshes once a second
        percent = 100 * (cpu_s(pid) - before) / second
        opened = open_views(address, users[0].headers)
    say(f"a view: median {statistics.median(times):.0f} ms, longest {max(times):.0f} ms")
    say(f"the leader: {percent:.1f} % of a core")
    check(max(times + opened) <= 1000, "a view took more than 1 s")
    check(percent <= 5, "the leader took more than 5 % of a core")


def grouping(options):
    with Cluster(options, "grouping", "--scrub=0", nodes=1) as cluster, cluster.client() as client:
        tool, pid = cluster.tool.using(cluster.via_nodes), cluster.process["n1"].pid
        tool("policy", "set", "default", "group=json:g", "ordered=yes")
        bodies = (grouped_body(b"%d" % (i % (options.jobs // 10))) for i in range(options.jobs))
        puts = (b"put 0 0 60 %d\r\n%s" % (len(body), body) for body in bodies)
        equal({words[0] for words, _ in client.pipelined(puts)}, {"INSERTED"}, "replies")
        blocker = block_group(client, "default", b"last")
        expected = {"jobs --group=last": blocker, "policy show": blocker, "jobs --sort=priority --start=9950": 9999}
        for command, job in expected.items():
            before = cpu_s(pid)
            ms = took_ms(lambda: check(f" {job} " in tool.text(*command.split(), "default"), f"no job {job}"))
            cpu_ms = 1000 * (cpu_s(pid) - before)
            say(f"{command}: {ms:.0f} ms, and {cpu_ms:.0f} ms of the leader's CPU")
            check(cpu_ms <= ANSWER_MS, f"the leader worked for more than {ANSWER_MS} ms")


def longest_ms(figures):
    return max(figures["commands"][name]["max_us"] for name in ("put", "reserve", "delete")) / 1000


def clearing(options):
    with Cluster(options, "clearing") as cluster, Client(cluster.listen) as client:
        tool = Tool(options, "--proxy", cluster.listen)
        fill(client, ["full"], options.jobs, BODY)
        for words in ("--state", "buried"), ("--sort", "priority"), ("--priority-below", 1):
            say(f"jobs {words[0]} {words[1]}: {took_ms(lambda: tool('jobs', 'full', *words)):.0f} ms")
        with load(options, cluster, client) as beside:
            ms = took_ms(lambda: equal(tool.json("clear", "full", "--yes"), {"deleted": options.jobs}, "clear"))
        with load(options, cluster, client) as alone:
            time.sleep(ms / 1000)  # for as long
    say(f"cleared in {ms / 1000:.1f} s; the longest wait was {longest_ms(beside):.0f} ms, without it {longest_ms(alone):.0f} ms")
    check(longest_ms(beside) <= WAIT_MS, f"a client waited for more than {WAIT_MS} ms")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--jobs", type=int, default=1_000_000)
    parser.add_argument("--tubes", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=30, help="of six seconds each")
    testing.main([looking, sharing, grouping, clearing], testing.parse(parser))
