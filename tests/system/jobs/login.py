"""Only users with a login see jobs in a shared dashboard, only admins change them, and the log names who did."""

import contextlib
import os
import re
import select
import signal
import time

from cbtest import ROOT, dashboard, serve, testing
from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.dashboard import PUBLIC_URL, Visitor, logged_in
from cbtest.jobs import fill
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

# Taken from the source, so that a new route is tested too.
ROUTES = re.findall(r'\{"(GET|POST)", "([\w-]+)"', (ROOT / "src/ctl/dashboard/server/dashboard_api.c").read_text())
CHANGES = [(method, name) for method, name in ROUTES if method == "POST" or name.endswith("count")]
SECRET = "0123456789abcdef"


def login_flags(c, address):
    (c.dir / "users").write_text("# the team\r\n\n" + dashboard.htpasswd("alice", "ali", "carol"))
    return [f"--listen={address}", f"--public-url={PUBLIC_URL}", f"--users={c.dir}/users", "--admins=carol,alice"]


@contextlib.contextmanager
def shared(options, name):
    with Cluster(options, name, nodes=1) as c, c.client() as client:
        dashboard.start(c, *login_flags(c, address := free_address()))
        yield c, client, address


def unsafe_options_are_refused(options):
    with serve.rig(options, "unsafe") as c:
        listen, url, users, admins = login_flags(c, free_address())
        (c.dir / "md5").write_text("\nbob:$apr1$salt$hash\n")
        (c.dir / "empty").write_text("\n")
        for reason, *flags in [
                ("needs a login", listen), ("needs a login", url), ("need --listen", users, admins),
                ("plain HTTP", listen, users), ("plain HTTP", users, "--public-url=http://ops.invalid"),
                ("the form", users, url + ";Domain=x"), ("either", url, users, "--user-header=User"),
                ("--secret-file", listen, "--user-header=User"), ("line 2", url, f"--users={c.dir}/md5"),
                ("no users", url, f"--users={c.dir}/empty"),
                ("needs --port", "--expose"), ("excludes", "--expose", "--port=8300", url, users),
                ("characters", listen, "--user-header=User", f"--secret-file={c.dir}/empty")]:
            c.tool.refuses(reason, "dashboard", "--dir", c.dir, *flags, code=2)


def only_admins_change_jobs(options):
    with shared(options, "rights") as (c, client, address):
        jobs = [client.put(b"job", delay=600) for _ in range(30)]  # more than the log's usual rate limit
        admin, reader = logged_in(address, "alice"), logged_in(address, "ali")
        query = f"?id=1&tube=default&time=60&list={admin.get('count?tube=default')['list']}"
        check(("POST", "delete") in CHANGES, f"the routes were not found: {ROUTES}")
        for method, name in ROUTES:
            equal(Visitor(address).status(method, name + query), 401, f"{name} without a login")
            equal(reader.status(method, f"queue/{name}{query}"), 403 if (method, name) in CHANGES else 200, name)
        equal(reader.status("GET", "/overview"), 200, "a path that a reverse proxy has replaced by a slash")
        own = reader.headers["Cookie"]
        for cookies, status in ((f'size=15"; {own}; a=b', 200), (f'json={{"a":"b c"}};flag;;{own}', 200),
                                (f"x{own}", 401), (f"{own}x", 401), (own + "x" * 8000, 401), (";", 401)):
            equal(reader.status("GET", "overview", headers={"Cookie": cookies}), status, cookies[:100])
        for method, name in [*CHANGES, ("POST", "login"), ("POST", "logout")]:
            for headers in {"X-Coolbeans-Page": None}, {"Origin": "https://other.invalid"}:
                equal(admin.status(method, name + query, headers=headers), 403, f"{name} with {headers}")
        tube = client.stats_tube("default")
        equal((tube["current-jobs-delayed"], tube["pause"]), (30, 0), "the tube after the refusals")
        for job in jobs:
            equal(admin.status("POST", f"kick?id={job}"), 200, "an admin's kick")
        equal(len(c.lines("dashboard", "dashboard.action ", 'user="alice" action=kick job=')), 30, "logged kicks")
        equal(reader.get("overview")["total"]["ready"], 30, "ready jobs directly after the kicks")

        c.stop("dashboard")
        dashboard.start(c, *login_flags(c, address))
        admin = logged_in(address, "alice")
        counted = admin.get("count?tube=default&grep=job")
        equal(admin.status("POST", "clear" + query), 502, "a confirmation from before the restart")
        equal(admin.status("POST", f"clear?list={counted['list']}"), 200, "the current confirmation")
        check(c.lines("dashboard", 'action=clear tube=default state=any jobs=30 grep="job"'), "the clear is not logged")
        overview = admin.get("overview?history=1")
        equal((overview["total"]["ready"], overview["history"]["tubes"]["default"][0]), (0, 30), "now and earlier")


def admins_work_at_once(options):
    with shared(options, "admins") as (c, client, address):
        c.stop("dashboard")
        dashboard.start(c, *login_flags(c, address), "--admins=alice,ali")
        fill(client, ["one", "two"], 1500)
        alice, other = logged_in(address, "alice"), logged_in(address, "ali")
        clear = f"clear?list={alice.get('count?tube=one')['list']}"
        equal(alice.status("POST", clear), 200, "the first batch")
        for _ in range(20):
            other.get("count?tube=two")
        equal(alice.status("POST", clear), 200, "the second batch")
        equal([client.stats_tube("two")["current-jobs-ready"], alice.get("overview")["total"]["ready"]], [1500] * 2,
              "jobs")


def access_ends(options):
    with shared(options, "ends") as (c, _, address):
        left, changed, removed, stays = (logged_in(address, name) for name in ("alice", "ali", "carol", "alice"))
        equal(left.status("POST", "logout"), 204, "the logout")
        kept = re.search("alice:.*\n", (c.dir / "users").read_text())[0]
        (c.dir / "users").write_text("invalid\n" + kept + dashboard.htpasswd("ali", password="new"))
        equal([v.status("GET", "overview") for v in (left, changed, removed, stays)], [401, 401, 401, 200], "statuses")
        equal(removed.log_in("carol", "new"), 401, "an unknown name with another user's password")
        statuses = [left.log_in("alice", "guess") for _ in range(8)]
        check(statuses[0] == 401 and 429 in statuses and 204 not in statuses, f"guesses: {statuses}")
        equal(stays.status("GET", "overview"), 200, "a session while someone guesses its password")


def a_removed_user_stays_logged_out(options):
    with shared(options, "removed") as (c, _, address):
        users, whole = c.dir / "users", (c.dir / "users").read_text()
        for name, is_idle in ("alice", False), ("carol", True):
            removed, stays = logged_in(address, name), logged_in(address, "ali")
            (c.dir / "new").write_text(re.sub(f"{name}:.*\n", "", whole))
            (c.dir / "new").replace(users)
            if is_idle:
                time.sleep(2)  # any request would make the dashboard read the file
            else:
                equal(removed.status("GET", "overview"), 401, "the status of a removed user")
            (c.dir / "new").write_text(whole)
            (c.dir / "new").replace(users)
            equal([v.status("GET", "overview") for v in (removed, stays)], [401, 200], "with the line restored")
        c.kill("dashboard")
        dashboard.start(c, *login_flags(c, address), "--admins=alice,dave")
        until("the warning", 60, lambda: c.lines("dashboard", "dashboard.admin_unknown", "dave"))
        equal(len(c.lines("dashboard", "dashboard.admin_unknown")), 1, "the warnings about admins")


def limits_refuse_at_once(options):
    with shared(options, "limits") as (c, _, address):
        user = logged_in(address, "ali")
        equal(user.status("POST", "login", headers={"Content-Length": 4097}), 413, "a long body that is not yet sent")
        equal(user.status("GET", "overview", headers={"Padding": "x" * 32768}), 431, "long headers")
        for body in b"", b"[]", b'{"user":"a"}', b'{"user":"%b","password":""}' % (b"a" * 129):
            equal(user.status("POST", "login", body), 400, f"the login {body}")
        c.signal("n1", signal.SIGSTOP)
        waiting = {(sent := user.send("GET", "jobs?tube=default")).sock: sent for _ in range(36)}
        first = select.select(waiting, [], [], 60)[0][0]
        equal(waiting.pop(first).getresponse().status, 503, "the first reply while the cluster hangs")
        equal(Visitor(address).log_in("alice"), 204, "a login meanwhile")
        c.signal("n1", signal.SIGCONT)
        check([sent.getresponse().status for sent in waiting.values()].count(200) >= 30, "waiting requests have failed")


def a_reverse_proxy_names_the_user(options):
    with Cluster(options, "header", nodes=1) as c, c.client() as client:
        (c.dir / "secret").write_text(SECRET + "\n")
        name, address = 'eve" action=none', free_address()
        dashboard.start(c, "--listen", address, "--user-header=User", f"--secret-file={c.dir}/secret", "--admins", name)
        proxy = Visitor(address, {"User": name, "X-Coolbeans-Secret": SECRET})
        for headers in [*({"X-Coolbeans-Secret": wrong} for wrong in (None, "", SECRET[:-1], SECRET + "0")),
                        *({"User": wrong} for wrong in (None, "", [name, "bob"], "x" * 129, b"\xff"))]:
            equal(proxy.status("GET", "overview", headers=headers), 403, headers)
        delete = "POST", f"delete?id={client.put(b'job')}"
        equal((proxy.status(*delete, headers={"User": "eve"}), proxy.status(*delete)), (403, 200), "two users' deletes")
        check(c.lines("dashboard", r'user="eve\" action=none" action=delete'), "the name is not quoted")
        dashboard.start(c, f"--listen=unix:{c.dir}/socket", "--user-header=User", name="unix")
        equal((c.dir / "socket").stat().st_mode & 0o777, 0o660, "the socket's mode")
        equal(Visitor(f"unix:{c.dir}/socket", {"User": "bob"}).get("overview")["user"]["name"], "bob", "the user")


def no_action_without_its_log_line(options):
    with Cluster(options, "log", nodes=1) as c, c.client() as client:
        with c.tool.running("dashboard", "--json", c.via_proxy, *login_flags(c, address := free_address())) as process:
            process.stdout.readline()
            admin, job = logged_in(address, "alice"), client.put(b"job")
            process.stderr.close()
            equal((admin.status("POST", f"delete?id={job}"), client.peek(job)), (502, (job, b"job")), "the delete")


def serve_runs_it_and_outlives_it(options):
    with serve.rig(options, "serve") as c:
        flags = login_flags(c, address := free_address())
        (c.dir / "users").rename(c.dir / "later")
        queue = serve.start(c, "s", "-b", c.dir / "data", f"-lunix:{c.dir}/s", "--dashboard-options", " ".join(flags))
        c.wait_for_line("s", "daemon=dashboard status=2")
        with connect(queue) as client:
            job = client.put(b"job")
        (c.dir / "later").rename(c.dir / "users")
        c.wait_for_line("s", "dashboard.ready")
        os.kill(int(c.lines("s", "daemon=dashboard pid=")[-1].split("=")[-1]), signal.SIGKILL)
        until("the restart", 60, lambda: len(c.lines("s", "dashboard.ready")) == 2)
        equal(logged_in(address, "ali").get("jobs?tube=default")["jobs"][0]["id"], job, "the listed job")
        c.stop("s")


if __name__ == "__main__":
    testing.main([unsafe_options_are_refused, only_admins_change_jobs, admins_work_at_once, access_ends,
                  a_removed_user_stays_logged_out, limits_refuse_at_once,
                  a_reverse_proxy_names_the_user, no_action_without_its_log_line, serve_runs_it_and_outlives_it])
