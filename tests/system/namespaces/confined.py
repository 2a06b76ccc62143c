#!/usr/bin/env python3
"""With a team's bundle, no command, gRPC method, operation or route of the dashboard reveals or changes anything of
another namespace. The lists come from the product, so a new entry fails here until its behavior is stated."""

import contextlib
import re
import urllib.error
import urllib.request

import grpc

from cbtest import ROOT, dashboard, rpc, testing
from cbtest.beanstalk import Client
from cbtest.cluster import DIRECT, Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

SECRET = "secret"  # in every name, body and error of the neighbor
WHOLE = None  # it concerns the whole cluster, and is refused
LOCAL = ()  # it uses no cluster
# The arguments of each command. {id} becomes each foreign job.
COMMANDS = {
    **dict.fromkeys(["serve", "dev", "cluster new", "cluster bundle", "cluster renew", "cluster revoke", "install",
                     "verify", "recover", "set-aside", "help"], LOCAL),
    **dict.fromkeys(["doctor", "can-stop", "stop-safely", "upgrade-plan", "compact", "backup", "restore", "import",
                     "export", "migrate start", "migrate finish", "member list", "member add", "member remove",
                     "member move", "member replace", "transfer-leader", "bench", "namespace set"], WHOLE),
    "dashboard": ["--help"],  # see ROUTES
    "work": ["--help"],  # like put, it has the rights of its listener
    "tail": ["--help"],  # see METHODS
    "top": ["--help"],  # it lists what `tubes` lists
    "status": ["--json"],
    "namespace list": ["--json"],
    "tubes": ["--json", "--activity"],
    "jobs": ["--failed --json", "--retrying --json", "--finished --json", "mail --json", "mail --failed",
             "lost --failed"],
    "show": ["{id} --json"],
    "workers": ["--json"],
    "put": ["mail x"],
    "delete": ["{id}", "{id} --force"],
    "kick": ["{id}", "{id} --force", "mail"],
    "bury": ["{id}", "{id} --force", "mail --grep e"],
    "move": ["{id} --priority 1", "{id} --to mail --yes", "mail --delay 1h --yes"],
    "pause": ["mail 1h", "* 1h", "* 0"],
    "pauses": ["--json"],
    "clear": ["mail --yes"],
    "redrive": ["mail", "guests"],
    "policy list": ["--json"],
    "policy show": ["mail --json", "lost"],
    "policy export": [""],
    "policy set": ["* expire=9d --yes"],
    "policy unset": ["mail"],
    "policy apply": ["- --yes"],
    "schedule list": ["--json"],
    "schedule show": ["nightly"],
    "schedule export": [""],
    "schedule run": ["nightly"],
    "schedule pause": ["nightly"],
    "schedule resume": ["nightly"],
    "schedule remove": ["nightly"],
    "schedule set": ["nightly --every 1d --tube mail x", "taken --every 1d --tube mail x"],
    "schedule apply": ["- --yes"],
}
# The requests for each method that accepts a namespace. All other methods must be denied.
METHODS = {
    "Cluster/Status": [{}],
    "Admin/Apply": [],  # see OPERATIONS
    "Admin/ApplyToRevisions": [],
    "Jobs/ListTubes": [{4: 1}, {2: "{tube}", 4: 1}],
    "Jobs/ListJobs": [{2: "{tube}", 7: 99}, {10: 1, 7: 99}, {10: 2, 7: 99}, {2: "{tube}", 10: 1, 7: 99},
                      {12: "{id}", 7: 99}],
    "Jobs/Tail": [{2: "{tube}", 3: 1, 7: 99}, {10: 1, 3: 1, 7: 99}],
    "Jobs/ListPolicies": [{}],
    "Jobs/ListSchedules": [{}],
    "Jobs/ListWorkers": [{}, {2: "{tube}"}],
    "Jobs/ListHistory": [{8: 99}, {3: "{tube}", 8: 99}, {2: "{id}"}],
    "Jobs/ListNamespaces": [{}],
}
# The same for an operator's operations, with the numbers of Request's fields.
JOB = {4: "{id}", 10: "{tube}", 8: 31}  # every state, and CB_SEEN_AS_DEAD_LETTER
OPERATIONS = {
    "JOB_DELETE": [JOB, {**JOB, 16: 1}],
    "JOB_BURY": [JOB, {**JOB, 16: 1}],
    "JOB_KICK": [JOB, {**JOB, 16: 1}],
    "JOB_MOVE": [{**JOB, 21: "shop/mail"}, {**JOB, 21: "blog/other"}],
    "REDRIVE": [{4: "{id}", 10: "{tube}"}, {4: "{id}", 10: "{tube}", 21: "blog/mail"}],
    "TUBE_PAUSE": [{10: "{tube}", 6: 600}],
    "GROUP_PAUSE": [{10: "{tube}", 11: "g", 6: 600}],
    "PATTERN_PAUSE": [{11: "{tube}*", 6: 600}, {11: "*", 6: 600}, {11: "{tube}*"}],
    "POLICIES_SET": [{14: version} for version in range(20)],
    "SCHEDULES_SET": [{14: version} for version in range(9)],
    "SCHEDULE_STEP": [],  # see `schedule run`
}
# What a forbidden operation needs in order to be valid.
VALID = {"LOAD_PAUSE": {10: "mail"}, "LOAD_JOB": {10: "mail", 12: 1}, "NAMESPACE_CAPS": {10: "shop"},
         "LOAD_GROUP_PAUSE": {10: "mail", 11: "g"}, "JOB_DELETE_REVISION": {10: "mail"},
         "LOAD_PATTERN_PAUSE": {11: "*"}}
TUBES = ["mail", "blog/mail", "../blog/mail", "/blog/mail", "lost", "guests"]
ROUTES = {"overview", "jobs", "job", "failures", "finished", "policy", "groups", "schedules", "workers", "namespaces",
          "count", "redrive-count", "delete", "kick", "kick-buried", "pause", "clear", "redrive", "redrive-job",
          "outage", "unfinished", "retry-count", "retry", "bury-count", "bury", "take", "pause-group",
          "run-schedule", "pause-schedule", "resume-schedule", "move", "move-caveats", "events", "failure-times"}
OUTSIDE = f"{SECRET}-letters"  # the operator's dead-letter tube
TAILS_MAX = 32  # JOBS_READERS_MAX


def fill_neighbor(c, worker):
    """Returns the ids of blog's jobs: one in each state, a finished one, and a dead letter from the namespace shop."""
    c.tool("policy", "set", "*", "keep=1h")
    c.tool("policy", "set", "blog/mail", f"group=json:{SECRET}")
    c.tool("policy", "set", "shop/lost", "max-attempts=1", f"dead-letter=blog/{SECRET}")
    c.tool("policy", "set", "blog/away", "max-attempts=1", "dead-letter=shop/guests")
    for name in "nightly", "shop/taken":
        c.tool("schedule", "set", name, "--every", "1d", "--tube", "blog/mail", SECRET)
    worker.use("blog/mail")
    worker.watch_only([f"blog/{SECRET}"])
    ids = [worker.put(SECRET.encode(), delay=delay, ttr=3600) for delay in (0, 3600, 0, 0, 0)]
    worker.bury(worker.reserve_job(ids[2])[0])
    worker.delete(worker.reserve_job(ids[3])[0])
    for tube, body in ("shop/lost", SECRET), ("blog/away", "a guest"):
        worker.use(tube)
        worker.release(worker.reserve_job(job := worker.put(body.encode()))[0])
        ids += [job] * (body == SECRET)
    worker.reserve_job(ids[4])
    worker.use("coolbeans.errors")
    worker.put(f"error {ids[4]} {SECRET}".encode())
    return ids


def neighbor(c, worker, ids):
    """Returns all that a team could have changed."""
    jobs = [{key: stats[key] for key in ("tube", "state", "kicks", "buries")}
            for stats in map(worker.stats_job, ids[:3] + ids[4:])]
    tubes = [(t["name"], t["puts"], t["ready"], t["pause_left_ms"], t.get("groups"))
             for t in c.tool.json("tubes")["tubes"] if not t["name"].startswith("shop/")]
    policies = [line for line in c.tool.text("policy", "export").splitlines() if not line.startswith("shop/")]
    return jobs, tubes, policies, c.tool.text("schedule", "export", "--namespace", "blog")


def check_text(text, what):
    """The team's own tube may be called blog/mail. The neighbor's other names and all its bodies remain telling."""
    check(SECRET not in text and "blog" not in text.replace("blog/mail", ""), f"{what} reveals: {text}")


def commands(c, team, ids):
    listed = {command["name"]: command for command in c.tool.json("help")["commands"]}
    equal(set(listed) - set(COMMANDS), set(), "commands without a stated behavior")
    for name, command in listed.items():
        uses_cluster = command["needs_nodes"] or command["needs_proxy"]
        has_option = any(option.lstrip("-") == "namespace" for option in command["options"])
        if COMMANDS[name] is LOCAL:
            check(not uses_cluster, f"{name} uses a cluster")
        elif COMMANDS[name] is WHOLE:
            check(not has_option or name in ("restore", "import", "export"), f"{name} has the option")
        else:
            check(has_option, f"{name} lacks the option")
            for words in {line.format(id=job) for line in COMMANDS[name] for job in ids}:
                done = team(*name.split(), *words.split(), code=(0, 1))
                check_text("" if words == "--help" else done.output, f"{name} {words}")
    for words in ["member", "list"], ["backup", "file"], ["tubes", "--namespace", "blog"]:
        team(*words, code=1)
    c.tool.using(COOLBEANS_NAMESPACE="shop")("backup", "file", code=2)


def requests(templates, ids):
    def encode(value, job, tube):
        return job if value == "{id}" else value if isinstance(value, int) else value.format(tube=tube).encode()

    return {b"".join(rpc.field(number, encode(value, job, tube)) for number, value in template.items())
            for template in templates for job in ids for tube in TUBES}


def methods(channel, ids, metadata):
    def call(method, request):
        """Returns the status and the first reply."""
        replies = channel.unary_stream(f"/coolbeans.v1.{method}")(request, timeout=30, metadata=metadata)
        with contextlib.suppress(grpc.RpcError):
            reply = next(replies)
            replies.cancel()
            return grpc.StatusCode.OK, reply
        return replies.code(), replies.details().encode()

    for method in rpc.METHODS:
        if method not in METHODS:
            equal(call(method, b"")[0], grpc.StatusCode.PERMISSION_DENIED, method)
        for request in requests(METHODS.get(method, []), ids):
            code, reply = call(method, request)
            equal(code, grpc.StatusCode.OK, f"{method} {request}: {reply}")
            check_text(reply.decode("latin-1"), f"{method} {request}")
    table = (ROOT / "src/common/base/cb_op.def").read_text()
    for name, number in re.findall(r"^CB_OP\((\w+), +(\d+), \d+, OPERATOR", table, re.M):
        for request in requests(OPERATIONS.get(name, [VALID.get(name, {})]), ids):
            for method in "Admin/Apply", "Admin/ApplyToRevisions":
                code, reply = call(method, rpc.field(2, rpc.field(3, int(number)) + request))
                equal(code, grpc.StatusCode.OK if name in OPERATIONS else grpc.StatusCode.PERMISSION_DENIED,
                      f"{name}: {reply}")


def routes(team, ids):
    found = re.findall(r'\{"(GET|POST)", "([\w-]+)"', (ROOT / "src/ctl/dashboard/server/dashboard_api.c").read_text())
    equal({name for _, name in found} - ROUTES, set(), "routes without a stated behavior")
    with team.dashboard() as url:
        for method, name in found:
            target = "&group=g" * (name == "pause-group") + "&schedule=nightly" * name.endswith("-schedule")
            target += "&to=mail" * name.startswith("move")
            for query in [f"id={job}&tube=mail&time=60{target}" for job in ids] + ["condition=failed"]:
                try:
                    reply = DIRECT.open(urllib.request.Request(f"{url}{name}?{query}", method=method), timeout=30)
                except urllib.error.HTTPError as error:
                    reply = error
                with reply:
                    check_text(reply.read().decode(), f"{name}?{query}")
                    check(name != "job" or reply.status != 200, "the dashboard opens a foreign job")


def nothing_of_the_neighbor(options):
    shop = free_address()
    with Cluster(options, "confined", nodes=1, tls=True, proxy_args=["--namespace", f"shop={shop}"]) as c:
        c.tool("tubes", "--namespace", "shop", "--timeout", "30s", c.via_nodes)  # waits for feature level 7
        c.tool("cluster", "bundle", "--dir", c.tls.ca, "team", "ci", "--namespace", "shop")
        team = c.tool.using("--proxy", shop, COOLBEANS_IDENTITY=c.tls.bundle("ci"))
        with c.client() as worker, Client(shop) as own:
            own.use("mail")
            ids = fill_neighbor(c, worker)
            before = neighbor(c, worker, ids)
            for bundle, metadata in ("ci", ()), ("admin", [("cb-namespace", "shop")]):
                with grpc.secure_channel(c.grpc["n1"], c.tls.credentials(bundle), rpc.OPTIONS) as channel:
                    # The job after the neighbor's is a dead letter in shop, which a redrive must not take back.
                    methods(channel, [*ids, ids[-1] + 1], metadata)
                    other = channel.unary_unary("/coolbeans.v1.Jobs/ListTubes").future(
                        b"", timeout=30, metadata=[*metadata, ("cb-namespace", "blog")])
                    equal(other.code(), grpc.StatusCode.PERMISSION_DENIED, "a call for another namespace")
            for pause in c.tool.json("pauses")["pauses"]:
                check(pause["pattern"].startswith("shop/"), f"{pause} is outside the namespace")
                c.tool("pause", pause["pattern"], 0, code=(0, 1))  # a wider one may be left
            for tube in TUBES:
                c.tool("pause", "--namespace", "shop", "--", tube, 0)
            c.tool("delete", ids[-1] + 1)
            commands(c, team, ids)
            routes(team, ids)
            equal(neighbor(c, worker, ids), before, "the neighbor")


@contextlib.contextmanager
def two_teams(options, name):
    """Yields a cluster, and the tools of the teams shop and blog."""
    listeners = {team: free_address() for team in ("shop", "blog")}
    args = [word for team, address in listeners.items() for word in ("--namespace", f"{team}={address}")]
    with Cluster(options, name, nodes=1, tls=True, proxy_args=args) as c:
        for team in listeners:
            c.tool("tubes", "--namespace", team, "--timeout", "30s", c.via_nodes)  # waits for feature level 7
            c.tool("cluster", "bundle", "--dir", c.tls.ca, "team", team, "--namespace", team)
        yield c, *(c.tool.using("--proxy", address, COOLBEANS_IDENTITY=c.tls.bundle(team))
                   for team, address in listeners.items())


def fail(worker, job, error, end):
    worker.reserve_job(job)
    worker.use("coolbeans.errors")
    worker.put(f"error {job} {error}".encode())
    end(job)


def dead_letters_of(worker, team):
    """Returns the ids of six dead letters. The first has failed again in its new tube, and is buried there."""
    worker.use(f"{team}/mail")
    jobs = [worker.put(f"letter {i} of {team}".encode()) for i in range(6)]
    for job in jobs:
        fail(worker, job, f"error of {team}", worker.release)
    fail(worker, jobs[0], SECRET, worker.bury)
    return jobs


def events_of_the_own_namespace(options):
    with two_teams(options, "events") as (c, shop, blog):
        blog("pause", SECRET, "1h")
        shop("pause", "mail", "1h")
        (c.dir / "secret").write_text(key := "0123456789abcdef")
        dashboard.start(c, "--listen", address := free_address(), "--user-header=User", "--secret-file",
                        c.dir / "secret", identity=c.tls.bundle("shop"))
        visitor = dashboard.Visitor(address, {"User": "ann", "X-Coolbeans-Secret": key})
        for query in "", f"?tube=blog/{SECRET}":
            # A loaded host can add events of the cluster, but none that lasts.
            equal([(e["kind"], e["tube"]) for e in visitor.get(f"events{query}")["events"] if e["tube"]],
                  [] if query else [("pause", "mail")], f"the events{query}")
        until("the team's probes succeed", 60,
              lambda: all(e["end_ms"] or e["tube"] for e in visitor.get("events")["events"]))


def failed(tool, *words):
    return [job["id"] for job in tool.json("jobs", "--failed", *words)["jobs"]]


def sees_only_its_letters(tool, url, name, own, foreign):
    for words in (), ("mail",), ("--state", "ready"):
        equal(failed(tool, *words), own, f"the failed jobs of {name} with {words}")
    equal(failed(tool, "--state", "buried") + failed(tool, "--grep", SECRET), [], "what happened outside")
    rows = tool.json("jobs", "--failed")["jobs"] + [tool.json("show", own[0])]
    equal({(j["tube"], j["state"], j["failure"]["cause"], j["failure"]["attempts"]) for j in rows},
          {("mail", "ready", "release", 1)}, "the dead letters")
    equal(tool.json("jobs", "mail")["jobs"], [], "the jobs of their origin")
    texts = [tool(*words.split(), *form, code=(0, 1)).output for form in ((), ("--json",))
             for words in ("jobs --failed", "jobs --finished", "tubes", "policy show mail", f"show {own[0]}",
                           f"show {foreign[0]}", f"kick {own[0]}", f"bury {own[1]}")]
    texts += [str(dashboard.call(url, "GET", route, id=own[0], condition="failed"))
              for route in ("job", "jobs", "failures", "overview")]
    for text in texts:
        check(SECRET not in text and set(re.findall(r"(?:error|letter \d) of (\w+)", text)) <= {name},
              f"{name} sees: {text}")
    tool("show", foreign[0], code=1)


@testing.long
def dead_letters_in_one_outside_tube(options, keep="none"):
    with two_teams(options, "letters") as (c, shop, blog), c.client() as worker:
        c.tool("policy", "set", OUTSIDE, "dead-letter=none", "max-attempts=none")
        c.tool("policy", "set", "*", "max-attempts=1", f"dead-letter={OUTSIDE}", f"keep={keep}")
        jobs = {name: dead_letters_of(worker, name) for name in ("shop", "blog")}
        worker.watch_only(["shop/mail", "blog/mail"])
        until("the history has the last error", 30, lambda: len(failed(c.tool, "--grep", SECRET)) == 2)

        def places(ids):
            return [(stats["tube"], stats["state"]) for stats in map(worker.stats_job, ids)]

        for name, other, tool in ("shop", "blog", shop), ("blog", "shop", blog):
            own, foreign = jobs[name], jobs[other]
            before = places(own + foreign)
            with tool.dashboard() as url:
                sees_only_its_letters(tool, url, name, own, foreign)
                # Without `keep`, nothing records which of a job's error texts came before its move.
                equal(failed(tool, "--grep", f"error of {name}"), own[keep == "none":], "a search for its own errors")
                for words in "clear mail --yes", "redrive mail", "kick mail --failed":
                    equal(set(tool.json(*words.split()).values()), {0}, words)
                equal(tool.json("bury", "mail", "--failed"), {"buried": 0, "skipped_outside": len(own)}, "a bury")
                for words in f"delete {foreign[0]}", f"clear {OUTSIDE} --failed --yes", f"redrive {OUTSIDE} --failed":
                    tool(*words.split(), code=1)
                dashboard.call(url, "POST", "redrive-job", status=502, id=foreign[0])
                counted = dashboard.call(url, "GET", "retry-count", condition="failed")
                equal((counted["owners"], counted["tubes"]), ({"mail": len(own)}, ["mail"]), "the tubes of a prompt")
                overview = dashboard.call(url, "GET", "overview", tube="mail")
                equal((overview["chosen"]["failed_elsewhere"], overview["total"]["failed"]), (len(own),) * 2, "counts")
                equal(places(own + foreign), before, "the jobs after commands that must not reach them")

                tool("delete", own[5])
                dashboard.call(url, "POST", "redrive-job", id=own[4])
            equal(tool.json("clear", "mail", "--failed", "--grep", "letter 3", "--yes"), {"deleted": 1}, "clear")
            equal(tool.json("redrive", "mail", "--failed"), {"redriven": 3}, "redrive")
            equal([job["id"] for job in tool.json("jobs", "mail")["jobs"]], own[:3] + own[4:5], "the redriven jobs")
            check(SECRET not in tool.text("show", own[0]), "a redriven job shows what happened outside")
            equal(places(foreign), before[len(own):], "the other team's jobs")
            jobs[name] = own[:3]


@testing.long
def dead_letters_with_a_history(options):
    dead_letters_in_one_outside_tube(options, keep="1h")


def a_dead_letter_that_a_put_can_update_is_deleted(options):
    """Its revision must be checked in the outside tube, which the team cannot see."""
    with two_teams(options, "updated") as (c, shop, _), c.client() as worker:
        c.tool("policy", "set", OUTSIDE, "unique=body", "on-duplicate=update", "dead-letter=none", "max-attempts=none")
        c.tool("policy", "set", "*", "unique=body", "max-attempts=1", f"dead-letter={OUTSIDE}")
        dead_letters_of(worker, "shop")
        equal(shop.json("clear", "mail", "--failed", "--grep", "letter 3", "--yes"), {"deleted": 1}, "clear")


def clear_keeps_a_job_that_became_a_dead_letter_meanwhile(options):
    with two_teams(options, "meanwhile") as (c, shop, _), c.client() as worker:
        c.tool("policy", "set", OUTSIDE, "dead-letter=none", "max-attempts=none")
        c.tool("policy", "set", "*", "max-attempts=1", f"dead-letter={OUTSIDE}")
        worker.use("shop/mail")
        for words in (), ("--state", "ready"):
            job, _ = worker.put(b"fails"), worker.put(b"waits")
            with shop.asking("This deletes 2 ", "clear", "mail", *words) as (clear, agree):
                worker.release(worker.reserve_job(job)[0])
                agree()
                equal(clear.stdout.read(), "deleted 1 job\n", "its output")
            equal(worker.stats_job(job)["tube"], OUTSIDE, "the tube of the dead letter")


def tails_leave_room(options):
    with two_teams(options, "tails") as (c, shop, blog), contextlib.ExitStack() as stack:
        def open_tails(bundle, most):
            """Returns how many tails the node accepts. They stay open."""
            channel = stack.enter_context(grpc.secure_channel(c.grpc["n1"], c.tls.credentials(bundle), rpc.OPTIONS))
            for n in range(most):
                tails.append(channel.unary_stream("/coolbeans.v1.Jobs/Tail")(rpc.field(2, b"mail"), timeout=120))
                try:
                    next(tails[-1])
                except grpc.RpcError as error:
                    equal(error.code(), grpc.StatusCode.RESOURCE_EXHAUSTED, "the refusal")
                    return n
            return most

        tails = []  # gRPC cancels a call that is no longer referenced
        counts = [open_tails(bundle, TAILS_MAX + 1) for bundle in ("shop", "blog", "admin")]
        check(all(counts) and sum(counts) == TAILS_MAX, f"the tails of two teams and the operator: {counts}")
        for tool in shop, blog, c.tool.using(c.via_proxy):
            job = tool.json("put", "mail", "x")["id"]
            equal([row["id"] for row in tool.json("jobs", "mail")["jobs"]], [job], "a list")
            equal(tool.json("clear", "mail", "--yes"), {"deleted": 1}, "a change")


def a_change_of_keep_reveals_no_earlier_step(options):
    """The job enters a team's tube without `keep`, so its record stays under the operator's tube."""
    with Cluster(options, "entered", nodes=1) as c, c.client() as worker:
        tool = c.tool.using(c.via_nodes)
        for source, tube, change in ("a", "x", ["shop/x", "keep=1h"]), ("b", "y", ["b", "keep=none"]):
            tool("policy", "set", source, "keep=1h")
            worker.use(source)
            job = worker.put(b"x")
            fail(worker, job, SECRET, worker.bury)
            tool("redrive", source, "--failed", "--to", f"shop/{tube}")
            until("the operator's record", 30, lambda: SECRET in tool.text("show", job))
            tool("policy", "set", *change, "--yes")
            fail(worker, job, "the team's own", worker.bury)
            shown = until("the team's error", 30,
                          lambda: "team's own" in (text := tool.text("show", job, "--namespace=shop")) and text)
            check(SECRET not in shown, f"after {change}, the team sees {shown}")


def a_record_brings_no_error_into_a_namespace(options):
    """All tubes have `keep`, so the record follows its job. The team's own dead letter keeps its error."""
    with Cluster(options, "follows", nodes=1) as c, c.client() as worker:
        tool = c.tool.using(c.via_nodes)
        tool("policy", "set", "*", "keep=1h")
        for tube in "lettered", "shop/own":
            tool("policy", "set", tube, "max-attempts=1", "dead-letter=dead")
        for source, end, command in (("buried", worker.bury, "redrive buried --failed"),
                                     ("released", worker.release, "move released --yes"),
                                     ("lettered", worker.release, "redrive dead"),
                                     ("shop/own", worker.release, "redrive dead")):
            worker.use(source)
            job = worker.put(b"x")
            fail(worker, job, "the first error", end)
            until("the first error", 30, lambda: "first error" in tool.text("show", job))
            tool(*command.split(), "--to=shop/x")
            fail(worker, job, "the second error", worker.bury)
            shown = until("the second error", 30,
                          lambda: "second error" in (text := tool.text("show", job, "--namespace=shop")) and text)
            equal("first error" in shown, source == "shop/own", f"whether the team sees the error in {source}")


if __name__ == "__main__":
    testing.main([nothing_of_the_neighbor, events_of_the_own_namespace,
                  dead_letters_in_one_outside_tube, dead_letters_with_a_history,
                  a_dead_letter_that_a_put_can_update_is_deleted, clear_keeps_a_job_that_became_a_dead_letter_meanwhile,
                  tails_leave_room, a_change_of_keep_reveals_no_earlier_step,
                  a_record_brings_no_error_into_a_namespace])
