"""What stored.py --make adds for feature levels 6 to 10, and how it must behave later."""

import select
import time

from cbtest.cluster import PATIENCE_S
from cbtest.testing import check, equal, until

LONGEST = "3660d"
POLICIES = {
    "once": [f"dedup-window={LONGEST}"],
    "resent": [f"resend-window={LONGEST}"],
    "latest": ["unique=json:id", "on-duplicate=update"],
    "lost": ["unique=body"],
    "slow": ["rate=1/5s"],
    "ledger": ["group=json:id", "ordered=yes", "turns=no"],
    "gated": ["group=json:0", f"group-rate=1/{LONGEST}", f"group-backoff={LONGEST}"],
    "settled": ["unique=body", "on-duplicate=update", "debounce=1h", "max-wait=5m"],
}
REMEMBERED, IN_DOUBT, RECEIVED, WAITING, ABANDONED = range(1, 6)
FIRST_IDS, LAST_IDS = 7, 2  # the job ids that fill_first and fill_last take
READY = 2  # WAITING and ABANDONED


def put(c, tube, body):
    with c.client() as client:
        client.use(tube)
        return client.put(body)


def put_unread(c, body):
    """Returns a client whose reply has arrived. Closing it resets the connection."""
    client = c.client()
    client.use("resent")
    client.send(b"put 1000 0 120 %d\r\n%s\r\n" % (len(body), body))
    check(select.select([client.sock], [], [], PATIENCE_S)[0], "no reply to a put")
    return client


def delete_resent(c, count):
    with c.client() as client:
        client.use("resent")
        for _ in range(count):
            client.delete(client.peek_state("ready")[0])


def fill_first(c):
    """These reach the database."""
    for pattern, keys in POLICIES.items():
        c.tool("policy", "set", pattern, *keys, c.via_nodes)
    c.tool("pause", "empty", LONGEST, c.via_proxy)
    c.tool("schedule", "set", "last", "--cron=0 2 L 2 *", "--max-late=1s", "--tube=reports", "x", c.via_nodes)
    put(c, "once", b"remembered")
    put_unread(c, b"in doubt").close()
    put(c, "resent", b"received")
    put(c, "latest", b'{"id":1,"v":1}')
    equal(put(c, "lost", b"abandoned"), ABANDONED, "the last of the first ids")
    with c.client() as worker:
        for job in REMEMBERED, IN_DOUBT, RECEIVED:
            worker.delete(job)
        worker.release(worker.reserve_job(WAITING)[0], pri=999)
        worker.reserve_job(ABANDONED)
    with c.client() as client:
        until("the worker's end", PATIENCE_S, lambda: client.stats_job(ABANDONED)["state"] == "ready")
        client.delete(client.reserve_job(put(c, "gated", b'["group-rate"]'))[0])
        job = client.reserve_job(put(c, "gated", b'["group-backoff"]'))[0]
        client.release(job, delay=2**31)
        client.delete(job)
    c.tool("pause", "gated", LONGEST, "--group=pause", c.via_nodes)


def fill_last(c):
    """These are at the end of the log. One connection stays open, and its session ends later."""
    put_unread(c, b"reset").close()
    c.cleanup.enter_context(put_unread(c, b"open"))
    delete_resent(c, LAST_IDS)
    time.sleep(2)  # the time within which the proxy reports an acknowledged reply
    c.tool("move", WAITING, "--delay=1h", c.via_proxy)
    c.tool("move", WAITING, "--delay=0", "--priority=7", c.via_nodes)


def use_level_7(c):
    check("turns=no" in c.tool.text("policy", "export", c.via_nodes), "the key turns is lost")
    (schedule,) = c.tool.json("schedule", "list", c.via_nodes)["schedules"]
    equal((schedule["cron"], schedule["max_late"]), ("0 2 L 2 *", 1), "the schedule")
    with c.client() as client:
        client.pause_tube("empty", 600)
        equal(client.stats_tube("empty")["pause"], 600, "the pause of a tube without jobs and clients")
        client.reserve_job(WAITING)
        newer = put(c, "latest", b'{"id":1,"v":3}')
        client.release(WAITING)
        client.use("latest")
        equal(client.peek_state("ready")[0], newer, "the job that is left after the retry of a stored one")


def use_level_10(c):
    check("max-wait=5m" in c.tool.text("policy", "export", c.via_nodes), "the key max-wait is lost")
    with c.client() as client:
        equal([client.stats_job(WAITING)[key] for key in ("state", "pri")], ["ready", 7], "the moved job")
        client.use("settled")
        job, _ = client.put(b"x", delay=60), client.put(b"x", delay=600)
        check(client.stats_job(job)["time-left"] > 60, "the key debounce is lost")
        client.delete(job)


def check_edit(c):
    """The job's stored release was an edit, so another one is no attempt either."""
    c.tool("policy", "set", "latest", "max-attempts=1", c.via_nodes)
    with c.client() as client:
        client.release(client.reserve_job(WAITING)[0], pri=998)
        stats = client.stats_job(WAITING)
    equal((stats["state"], stats["releases"]), ("ready", 2), "the edited job")
    c.tool("policy", "unset", "latest", "max-attempts", c.via_nodes)


def check_gates(c, *causes):
    """Each stored gate is named after what has closed it."""
    for cause in causes:
        put(c, "gated", b'["%s"]' % cause.encode())
    groups = c.tool.json("policy", "show", "gated", c.via_nodes)["groups"]["closed"]
    equal({g["name"]: g["closed"]["cause"] for g in groups}, dict(zip(causes, causes)), "the closed groups")


def use(c, next_id, reports_arrival):
    """`next_id` followed the stored ids."""
    equal(put(c, "once", b"remembered"), REMEMBERED, "the id from dedup-window")
    resent = [put(c, "resent", body) for body in (b"in doubt", b"reset", b"open")]
    equal(resent[:2], [IN_DOUBT, next_id - 2], "the ids from resend-window")
    check(resent[2] > next_id if reports_arrival else resent[2] == next_id - 1, f"an open put gave {resent[2]}")
    check(put(c, "resent", b"received") > next_id, "a put whose reply was received absorbed another")
    check(put(c, "lost", b"abandoned") > next_id, "an abandoned job absorbed a put")
    equal(put(c, "latest", b'{"id":1,"v":2}'), WAITING, "the id from unique")
    with c.client() as client:
        equal(client.peek(WAITING)[1], b'{"id":1,"v":2}', "the updated body")
        put(c, "slow", b"first")
        put(c, "slow", b"second")
        client.watch_only(["slow"])
        replies = [words[0] for words, _ in client.pipelined([b"reserve-with-timeout 0", b"reserve-with-timeout 2"])]
        equal(replies, ["RESERVED", "TIMED_OUT"], "two reserves within the rate's period")
