#!/usr/bin/env python3
"""The page shows due times and moves a job in the browser's time zone, which is not the server's. A viewer cannot."""

import datetime
import time

from browser import PATIENCE_S, Browser
from page import check_fits

from cbtest import dashboard, testing
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until

SECRET = "0123456789abcdef"
ZONE, OFFSET = "Asia/Tokyo", datetime.timezone(datetime.timedelta(hours=9))


def open_page(page, address, user, fragment):
    page.send_headers({"User": user, "X-Coolbeans-Secret": SECRET})
    page.get("about:blank")
    page.get(f"http://{address}/#{fragment}")


def move(page, job, **values):
    page.sees("#job-rows button", str(job))
    page.find("#job-rows button").click()
    page.find("#job-move").click()
    page.sees("#move-zone", ZONE)
    check_fits(page)
    submit(page, **values)


def submit(page, **values):
    for name, value in values.items():
        page.value("document.getElementById(arguments[0]).value = arguments[1]", f"move-{name}", value)
    page.find("#move-yes").click()


def in_another_time_zone(options):
    with Cluster(options, "move-button", nodes=1) as c, c.client() as client, Browser() as page:
        def seen():
            stats = client.stats_job(job)
            check(abs(time.time() + stats["time-left"] - due.timestamp()) < 10, f"another due time: {stats}")
            return [stats[key] for key in ("tube", "pri", "reserves")]

        c.tool("policy", "set", "*", "keep=1h", c.via_nodes)
        c.tool("policy", "set", "slow", "unique=body", c.via_nodes)
        client.use("mail")
        job = client.put(b"x", pri=9, delay=3600)
        (c.dir / "secret").write_text(SECRET)
        dashboard.start(c, "--listen", address := free_address(), "--user-header=User", "--secret-file",
                        c.dir / "secret", "--admins=alice", "--timeout", f"{PATIENCE_S}s")
        page.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": ZONE})
        due = (datetime.datetime.now(OFFSET) + datetime.timedelta(days=3)).replace(second=0, microsecond=0)

        open_page(page, address, "alice", "mail")
        move(page, job, at=f"{due:%Y-%m-%dT%H:%M}")
        page.sees("#job-rows", f"due {due:%Y-%m-%d %H:%M}")
        equal(seen(), ["mail", 9, 0], "the job with a new time")
        move(page, job, at="2020-01-01T00:00", priority=1)
        page.sees("#move-at[aria-invalid=true]", "")
        for tube in "mail ", "coolbeans.errors":
            submit(page, at=f"{due:%Y-%m-%dT%H:%M}", to=tube)
            page.sees("#move-to[aria-invalid=true]", "")
        page.back()
        until("Back closes the form", PATIENCE_S, lambda: not page.texts("dialog"))

        page.execute_script("const now = Date.now; Date.now = () => now() + 300000")  # the browser's clock is wrong
        for second in "23:59:59", "23:59:00":
            move(page, job, at=f"{due:%Y-%m-%d}T{second}")
            due = datetime.datetime.fromisoformat(f"{due:%Y-%m-%d}T{second}").replace(tzinfo=OFFSET)
            until("the new time", PATIENCE_S,
                  lambda d=due: abs(time.time() + client.stats_job(job)["time-left"] - d.timestamp()) < 10)
            page.sees("#job-rows", f"due {due:%Y-%m-%d} 23:59")

        open_page(page, address, "bob", f"mail?job={job}")
        page.sees("#job-steps", f"priority 9, due {due:%Y-%m-%d %H:%M}")
        equal(page.texts("#job-move"), [], "a viewer's button")
        page.value("document.getElementById('job-move').click()")
        page.find("#move-to").send_keys("2")
        page.find("#move-yes").click()
        page.sees("#toast", "read-only")
        equal(seen(), ["mail", 9, 0], "the job after two refusals")

        page.screen(360, 740)
        open_page(page, address, "alice", "mail")
        move(page, job, priority=1, to="slow")
        page.sees("#question-effect", "slow has unique=body")
        page.find("#yes").click()
        page.sees("#toast", f"Moved job {job}")
        equal(seen(), ["slow", 1, 0], "the job in its new tube")


if __name__ == "__main__":
    testing.main([in_another_time_zone])
