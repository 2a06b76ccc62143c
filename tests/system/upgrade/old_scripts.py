#!/usr/bin/env python3
"""No script of the last release breaks.

Each command line of that release's manual and help, and each route of its dashboard, runs without a terminal on a
new cluster of each build. The exit status, the JSON's keys and types, and the jobs that remain must be equal. The new
build may add keys, and accept what was a usage error. Any other difference must be in CORRECTIONS.
The outcomes of the last release are cached beside its programs.
"""

import dataclasses
import functools
import hashlib
import json
import pathlib
import re
import shlex
import subprocess
import tempfile
import urllib.parse
import uuid

import old_scripts_cluster as cluster
from old_scripts_cluster import BURIED, DEAD, DELAYED, FINISHED, READY, RESERVED
from old_scripts_corrections import uncorrected

from cbtest import CACHE, ROOT, releases, testing, tool_calls
from cbtest.cluster import PATIENCE_S
from cbtest.dashboard import Visitor
from cbtest.testing import check, equal, say, until

# These need systemd or more hosts, or never exit, so they are only parsed. The tests in ../docs run them.
PARSED_ONLY = {"serve", "dev", "stop-safely", "member add", "member move", "member replace", "migrate start",
               "migrate finish", "dashboard", "tail", "top"}
THREE_NODES = {"status", "doctor", "can-stop", "upgrade-plan", "compact", "member list", "member remove",
               "transfer-leader", "recover"}
# What stands in for the manual's placeholders, hosts and paths. Each pattern matches a whole argument.
STAND_INS = {
    r"TUBE|PATTERN|QUEUE": "emails", r"ID(\.\.\.)?": str(BURIED), r"NAME|n[2-5]|q-coolbeans-\d": "{member}",
    r"[\w.-]+:11[34]00": "{proxy}", r"([\w.-]+:11301,?)+": "{nodes}", r"ca": "prod", r"FILE|\w+\.backup": "jobs.backup",
    r"/var/lib/beanstalkd\S*": "binlog", r"/var/lib/coolbeans/node|ASIDE|DIR": "{data}", r"\$dir": "root",
    r"(prod/)?[ab]\.bundle": "prod/n1.bundle", r"(n\d|admin|web)\.bundle|revoked\.crl": r"prod/\g<0>",
    r"\./[\w-]+|/usr/local/bin/\w+": "true",
}

SELECTIONS = ["", "&state=buried", "&condition=failed", "&condition=retrying", "&grep=order-76", "&grep=example.org",
              "&grep=tenant%3D7", "&condition=failed&grep=example.org"]
# A POST gets what the GET before it has returned, as on the page.
REQUESTS = [
    *([f"GET {route}?tube={tube}{selection}" for tube in ("emails", "failed", "") for selection in SELECTIONS]
      for route in ("jobs", "unfinished", "failures", "finished")),
    [f"GET {route}?tube={tube}" for tube in ("emails", "ledger", "missing", "")
     for route in ("overview", "policy", "groups", "schedules", "workers", "namespaces")],
    *([f"GET job?id={job}", f"POST {route}?id={job}"] for route in ("delete", "kick", "redrive-job", "take")
      for job in (READY, DEAD, FINISHED, DELAYED, RESERVED, BURIED)),
    *([f"GET {count}?tube={tube}{selection}", f"POST {route}?"] for selection in SELECTIONS
      for count, route, tube in (("count", "clear", "emails"), ("redrive-count", "redrive", "failed"),
                                 ("retry-count", "retry", "emails"), ("bury-count", "bury", "emails"))),
    ["GET count?tube=reindex", "POST clear?"], ["GET count?tube=ledger&group=acme", "POST clear?"],
    ["GET redrive-count?tube=emails", "POST redrive?"], ["POST kick-buried?tube=emails"],
    ["POST pause?tube=emails&time=1h"], ["POST pause-group?tube=exports&group=7&time=1h"], ["GET outage?"],
    ["POST run-schedule?schedule=nightly&tube=reports&expected=0"],
    ["POST pause-schedule?schedule=nightly", "GET schedules?"], ["POST resume-schedule?schedule=nightly"],
    ["GET events?"], ["GET move-caveats?tube=emails&to=reindex"],
    *([f"GET job?id={job}", f"POST move?id={job}&{change}"] for job in (READY, DELAYED, BURIED)
      for change in ("priority=7", "to=reindex")),
]
PASSED_ON = "list", "tube", "state", "kicks", "reserves", "fingerprint"
EXIT_USAGE = 2
# A certificate and an older leader each change the way that a command takes.
UPGRADED, WITH_TLS, OLD_DAEMONS = SETUPS = "upgraded", "with TLS", "old daemons"


@dataclasses.dataclass
class Outcome:
    statuses: dict = dataclasses.field(default_factory=dict)
    shapes: set = dataclasses.field(default_factory=set)
    state: set = dataclasses.field(default_factory=set)


def shape(value, path):
    """Yields each key, and the type of its value. A null has no type, so that a value may replace it."""
    yield path
    if value is not None:
        yield f"{path}: {'number' if type(value) in (int, float) else type(value).__name__}"
    for key, item in value.items() if isinstance(value, dict) else ():
        yield from shape(item, f"{path}.{key}")
    for item in value if isinstance(value, list) else ():
        yield from shape(item, f"{path}[]")


def json_of(text):
    try:
        return json.loads(text)
    except ValueError:
        return None


def differences(old, new):
    return {*(f"{step} is {new.statuses[step]}, not {status}" for step, status in old.statuses.items()
              if new.statuses[step] != status),
            *(f"lacks {fact}" for fact in (old.shapes - new.shapes) | (old.state - new.state)),
            *(f"has {fact}" for fact in new.state - old.state)}


@functools.cache
def stored_outcomes(release):
    """Returns the folder with the outcomes of that release. They hold while the code that measures them is the same."""
    code = [pathlib.Path(__file__), pathlib.Path(cluster.__file__), *sorted(ROOT.glob("tests/support/cbtest/*.py"))]
    folder = CACHE / "outcomes" / releases.TABLE[release].commit / digest(b"".join(path.read_bytes() for path in code))
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def digest(data):
    return hashlib.sha256(data).hexdigest()[:16]


class Case:
    """`run(cluster, worker)` returns an Outcome."""

    def __init__(self, options, name, run, nodes, setups):
        self.options, self.name, self.run, self.nodes, self.setups = options, name, run, nodes, setups
        self.old = releases.programs(options, releases.LAST)

    def outcome(self, daemons, tool, tls):
        with cluster.filled(self.options, daemons, tool, tls, self.nodes) as (c, worker):
            return self.run(c, worker)

    def file(self, tls):
        return stored_outcomes(releases.LAST) / f"{digest(self.name.encode())}{'-tls' * tls}.json"

    def old_outcome(self, tls):
        path = self.file(tls)
        if not path.exists():
            new = path.with_suffix(f".{uuid.uuid4()}")
            new.write_text(json.dumps(dataclasses.asdict(self.outcome(self.old, self.old, tls)), default=sorted))
            new.replace(path)
        stored = json.loads(path.read_text())
        return Outcome(stored["statuses"], set(stored["shapes"]), set(stored["state"]))

    def unexplained(self):
        """Returns the differences from the last release that are not in CORRECTIONS."""
        found = set()
        for setup in [] if EXIT_USAGE in self.old_outcome(False).statuses.values() else self.setups:
            daemons, tls = self.old if setup == OLD_DAEMONS else self.options.bin, setup == WITH_TLS
            new = self.outcome(daemons, self.options.bin, tls)
            found |= {f"{setup}: {text}" for text in differences(self.old_outcome(tls), new)}
        left = uncorrected(self.name, found)
        say("\n    ".join([f"{self.name[:110]}: {sorted(set(self.old_outcome(False).statuses.values()))}, "
                           f"{len(found)} differences", *sorted(left)]))
        if left:  # the stored outcome may be the odd one, and would then fail every later run
            for tls in False, True:
                self.file(tls).unlink(missing_ok=True)
        return left

    def is_broken(self):
        left = self.unexplained()
        # A status has figures that a young cluster has not always measured yet. Only those get a second try.
        lacking = {text for text in left if re.search(r": lacks (JSON|GET )", text)}
        return bool(left - lacking or lacking and lacking & self.unexplained())


def compare_all(options, cases):
    """`cases` is {name: (a function that returns an Outcome, the number of nodes, the setups)}."""
    part, parts = map(int, options.part.split("/"))
    names = [name for name in cases if re.search(options.only, name)][part - 1::parts]
    broken = [name for name in names if Case(options, name, *cases[name]).is_broken()]
    say(f"{len(names)} of {len(cases)} cases")
    equal(broken, [], "cases with differences")


# ---- command lines ----

def localize(c, command, words):
    """Returns the arguments for this cluster and its folder."""
    def stand_in(word):
        return next((found.expand(text).format_map(names) for pattern, text in STAND_INS.items()
                     if (found := re.fullmatch(pattern, word))), word)

    data = "new-data" if "--as" in words else c.tls.data("n1") if c.tls else c.data["n1"]
    names = {"member": c.names[-1], "proxy": c.listen, "nodes": c.addresses(), "data": data}
    more = {"install": ["--root=root"], "bench": ["--time=1s"]}.get(command["name"], [])
    if "proxy" in command["options"] and not {"--proxy", "--address", "--nodes", "--data-dir", "--from"} & {*words}:
        more.append(c.via_nodes if c.tls else c.via_proxy)
    return with_options([*map(stand_in, words)], *more)


def with_options(words, *more):
    end = words.index("--") if "--" in words else len(words)
    return (*words[:end], *more, *words[end:])


def run_worker(c, client, words):
    """Stops `work` when its tube has no job left to run, and returns its exit status."""
    def has_ended():
        # A worker that stops releases the jobs that it has not started.
        stats = client.stats_tube(words[1])
        return process.poll() is not None or stats["current-jobs-ready"] + stats["current-jobs-reserved"] == held

    client.use(words[1])
    held = client.stats_tube(words[1])["current-jobs-reserved"]
    client.put(b"work")
    with c.tool.running(*words) as process:
        until("the worker has run all jobs", 10 * PATIENCE_S, has_ended)
        process.terminate()
        process.communicate(timeout=PATIENCE_S)
        return process.returncode


def run_line(old, command, line, c, worker):
    name, words = command["name"], localize(c, command, line)
    cluster.add_files(c, old, words)
    if name == "work" and "--" in words:
        # A job that has failed may be ready again by now, so only its existence counts.
        return Outcome({"exit status": run_worker(c, worker, words)},
                       state={fact.partition(":")[0] for fact in cluster.state(worker) if fact.startswith("job")})
    if name in ("restore", "import") and "--add" not in words:
        cluster.empty(worker)
    if "--data-dir" in words:
        c.stop_all()
    done = c.tool(*words, code=None, feed=b"body")
    # The jobs of a new schedule and of a benchmark depend on the time.
    has_state = "--data-dir" not in words and name not in ("schedule set", "bench")
    return Outcome({"exit status": done.returncode}, set(shape(json_of(done.stdout), "JSON")),
                   cluster.state(worker) if has_state else set())


def old_lines(options, old):
    with tempfile.TemporaryDirectory(dir=options.work) as folder:
        archive = subprocess.check_output([*releases.GIT, "archive", releases.TABLE[releases.LAST].commit])
        subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
        return sorted({*tool_calls.in_manual(pathlib.Path(folder)), *tool_calls.in_help(old)})


@releases.needs(releases.LAST)
def command_lines(options):
    old = releases.programs(options, releases.LAST)
    commands, cases, parsed = tool_calls.commands(old), {}, 0
    for kind, words in old_lines(options, old):
        command = commands.get(" ".join(words[:2])) or commands.get(words[0])
        if command and command["name"] not in PARSED_ONLY:
            for_scripts = [f"--{o}" for o in ("json", "yes") if o in command["options"] and f"--{o}" not in words]
            for line, setups in (words, [UPGRADED]), (with_options(words, *for_scripts), SETUPS):
                cases[shlex.join(line)] = (functools.partial(run_line, old, command, line),
                                           3 if command["name"] in THREE_NODES else 1, setups)
        elif kind == "whole":
            subprocess.run([options.bin.parent / "tests/parse_command", kind, *words], check=True)
            parsed += 1
    say(f"{parsed} lines are only parsed")
    check(len(cases) > parsed, "the manual's command lines were not found")
    compare_all(options, cases)


# ---- the dashboard ----

def run_requests(requests, c, worker):
    outcome, answer = Outcome(), None
    with c.tool.using(c.via_nodes if c.tls else c.via_proxy).dashboard() as url:
        parts = urllib.parse.urlsplit(url)
        for request in requests:
            method, path = request.split()
            if method == "POST" and answer:
                path += "&" + urllib.parse.urlencode({key: answer[key] for key in PASSED_ON if key in answer})
            response = Visitor(parts.netloc).send(method, parts.path[1:] + path).getresponse()
            answer = json_of(response.read())
            outcome.statuses[request] = response.status
            outcome.shapes |= set(shape(answer, request))
    outcome.state = cluster.state(worker)
    return outcome


@releases.needs(releases.LAST)
def routes(options):
    commit = releases.TABLE[releases.LAST].commit
    source = subprocess.check_output([*releases.GIT, "grep", "-h", '{"\\(GET\\|POST\\)"', commit, "--",
                                      "src/ctl/*dashboard_api.c"], text=True)
    released = {" ".join(route) for route in re.findall(r'{"(\w+)", "([\w-]+)"', source)}
    equal(released - {request.partition("?")[0] for requests in REQUESTS for request in requests}, set(),
          "routes without a request")
    compare_all(options, {", ".join(requests): (functools.partial(run_requests, requests), 1, SETUPS)
                          for requests in REQUESTS})


@releases.needs(releases.LAST)
def abbreviations(options):
    """A new option can make the abbreviation of an old one ambiguous."""
    def unique(names):
        starts = [name[:end] for name in names for end in range(1, len(name) + 1)]
        return {*names, *(start for start in starts if starts.count(start) == 1)}

    old, new = (tool_calls.commands(folder) for folder in (releases.programs(options, releases.LAST), options.bin))
    lost = {f"{name} --{word}" for name in old for word in unique(old[name]["options"]) - unique(new[name]["options"])}
    equal(uncorrected("options", lost), set(), "options that are refused now")


if __name__ == "__main__":
    testing.isolate()
    for hidden in "/etc/coolbeans", "/var/lib/coolbeans", "/run/systemd":  # for a path without a stand-in
        if pathlib.Path(hidden).is_dir():
            subprocess.run(["mount", "-t", "tmpfs", "none", hidden], check=True)
    parser = testing.parser(__doc__)
    parser.add_argument("--only", default="", metavar="PATTERN", help="run only the cases that match")
    parser.add_argument("--part", default="1/1", metavar="K/N", help="run every Nth case, from the Kth on")
    chosen = testing.parse(parser)
    testing.main([abbreviations, routes, command_lines], chosen)
