#!/usr/bin/env python3
"""Adds, removes, replaces and moves members under load. A proxy that knows only the first three finds the others."""

import shutil
import signal
import socket
import time

from cbtest import testing
from cbtest.background import Background
from cbtest.ports import free_address
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say, until

ENDS_S = 60
JOBS = 500


def start_to_join(c, name):
    if name not in c.names:
        c.add_node(name)
    c.joiners.add(name)
    c.start(name)


def last_words(c, name):
    """Of one that ends by itself, and is not to be started again like that."""
    equal(c.process[name].wait(ENDS_S), 78, f"the exit status of {name}")
    return c.lines(name, "fatal: ")[-1]


def run(c, *words, code=0):
    done = c.tool(*words, c.via_nodes, code=code, timeout=300)
    return done.stdout if code == 0 else done.stderr


def members(c):
    """{name: (votes, role)}"""
    return {line.split()[0]: tuple(line.split()[1:3]) for line in run(c, "members").splitlines()[1:]}


class Load(Background):
    """Puts jobs, one after the other; each that was acknowledged is to be there in the end, once."""

    def __init__(self, cluster):
        super().__init__()
        self.client = cluster.client()
        self.client.use("load")
        self.count = 0

    def step(self):
        self.client.put(b"%d" % self.count)
        self.count += 1
        time.sleep(0.002)  # some hundred a second


def look(cluster, count):
    c = cluster.client()
    c.watch_only(["load"])
    seen = set()
    for _ in range(count):
        job, body = c.reserve(10)
        check(int(body) not in seen, f"number {body} came twice")
        seen.add(int(body))
        c.delete(job)
    equal(seen, set(range(count)), "the jobs that are there")


@testing.long
def all_are_exchanged(options):
    """One after the other is added and removed until none of the first is left."""
    with Cluster(options, "members") as c, Load(c) as load:
        for new, old in (("n4", "n1"), ("n5", "n2"), ("n6", "n3")):
            began = time.monotonic()
            c.grow(new)
            equal(members(c)[new][0], "voter", f"{new} in the end")
            added = time.monotonic() - began
            run(c, "transfer-leader", new)
            equal((c.leader(), members(c)[new][1]), (new, "leader"), "the leader")
            run(c, "remove", old)
            equal(set(members(c)), {n for n in c.grpc if n != old}, "the members")
            check("was removed from its cluster" in last_words(c, old), f"{old} says why it ends")
            c.forget(old)
            say(f"{new} had a vote after {added:.1f} s, {old} is gone; {load.count} puts until now")
        c.kill(c.leader())
        before = load.count
        until("puts after the leader's end", ENDS_S, lambda: load.count > before + 20)
        for name in (n for n in c.grpc if c.process[n].poll() is None):
            until(f"{name} that has compared its state", 6 * ENDS_S, lambda: c.counter(name, "digests_same"))
        load.stop()
        look(c, load.count)


def a_lost_directory_is_replaced(options):
    with Cluster(options, "replace") as c, Load(c) as load:
        until("some jobs", ENDS_S, lambda: load.count > JOBS)
        victim = next(n for n in c.founders if n != c.leader())
        c.kill(victim)
        shutil.rmtree(c.dir / victim)
        c.start(victim)
        c.wait_for_line(victim, "join.waits", f"coolbeans member replace {victim} {victim}={c.grpc[victim]}")
        run(c, "replace", victim, f"{victim}={c.grpc[victim]}")
        equal({n: m[0] for n, m in members(c).items()}, dict.fromkeys(c.founders, "voter"), "the members")
        other = next(n for n in c.founders if n not in (victim, c.leader()))
        c.kill(other)  # now it is needed
        before = load.count
        until("puts without the third node", ENDS_S, lambda: load.count > before + 20)
        c.start(other)
        load.stop()
        look(c, load.count)


def a_member_whose_join_hosts_are_retired_is_replaced(options):
    with Cluster(options, "retired", nodes=2, proxies=0) as c:
        c.grow("n3")
        c.kill("n3")
        shutil.rmtree(c.dir / "n3")
        c.start_node("n3", "--join", free_address(), "--listen", c.grpc["n3"])
        c.wait_for_line("n3", "join.found")
        run(c, "replace", "n3", c.members("n3"))
        equal({n: m[0] for n, m in members(c).items()}, dict.fromkeys(c.names, "voter"), "the members")


def what_cannot_be_is_refused(options):
    with Cluster(options, "refused") as c:
        with socket.socket() as nobody:
            nobody.bind(("127.0.0.1", 0))  # and does not listen
            said = run(c, "add", f"n4=127.0.0.1:{nobody.getsockname()[1]}", code=1)
        check("no node replies" in said, "an address where nobody is")
        check("there is no member" in run(c, "remove", "n9", code=1), "a name that nobody has")
        leader = c.leader()
        dead, alive = (n for n in c.founders if n != leader)
        until("fault tolerance", ENDS_S, lambda: c.report()["survives"])
        check("would be 0" in run(c, "replace", dead, c.members(alive), code=1), "a replacement by another member")
        c.kill(dead)
        check(f"{dead} is unhealthy" in run(c, "remove", alive, code=1), "a removal that would stop the cluster")
        check("would lose quorum: first restart" in run(c, "remove", alive, "--force", code=1), "it, by force")
        start_to_join(c, "n4")
        check("is n4, not n5" in run(c, "add", f"n5={c.grpc['n4']}", code=1), "a node of another name")
        run(c, "add", f"n4={c.grpc['n4']}")
        run(c, "add", f"n4={c.grpc['n4']}")  # again: it is so
        run(c, "remove", dead)
        equal(set(members(c)), {leader, alive, "n4"}, "the members")
        start_to_join(c, "n5")
        said = run(c, "replace", alive, c.members("n5"), "--no-wait")
        check("becomes a voter once" not in said and members(c)["n5"][0] == "voter", f"it did not wait: {said}")


def a_joined_node_restarts(options):
    with Cluster(options, "restart") as c, Load(c) as load:
        c.grow("n4")
        for number in (signal.SIGKILL, signal.SIGTERM):
            c.process["n4"].send_signal(number)
            c.process["n4"].wait()
            start_to_join(c, "n4")
            until("n4 again", ENDS_S, lambda: members(c)["n4"][1] in ("follower", "leader"))
        before = load.count
        until("puts", ENDS_S, lambda: load.count > before + 20)


def members_move_with_their_data(options):
    """One, under load; then all at once, which leaves no leader to ask. The new addresses outlast a restart."""
    def restart(c, names, elsewhere):
        for name in names:
            c.process[name].terminate()
            c.process[name].wait()
            if elsewhere:
                c.grpc[name] = free_address()
        for name in names:
            c.start(name)

    def is_whole(c):
        return c.tool("status", "--survives", 1, c.via_nodes, code=None).returncode == 0

    with Cluster(options, "move") as c:
        with Load(c) as load:
            until("puts", ENDS_S, lambda: load.count > 20)
            restart(c, ["n3"], True)
            check("is n2, not n3" in run(c, "member", "move", f"n3={c.grpc['n2']}", code=1),
                  "a wrong address was taken")
            run(c, "member", "move", f"n3={c.grpc['n3']}")
            until("n3 to count", ENDS_S, lambda: is_whole(c))
            run(c, "transfer-leader", "n3")
            before = load.count
            until("puts through the member that moved", ENDS_S, lambda: load.count > before + 20)
        home = dict(c.grpc)
        restart(c, c.founders, True)
        run(c, "member", "move", *(f"{name}={at}" for name, at in c.grpc.items()))
        until("a whole cluster", ENDS_S, lambda: is_whole(c))
        c.grpc["n1"] = home["n1"]  # where the proxy looks
        restart(c, c.founders, False)
        run(c, "member", "move", f"n1={home['n1']}")
        until("a whole cluster after a restart", ENDS_S, lambda: is_whole(c))
        look(c, load.count)


if __name__ == "__main__":
    testing.main([all_are_exchanged, a_lost_directory_is_replaced, what_cannot_be_is_refused, a_joined_node_restarts,
                  members_move_with_their_data, a_member_whose_join_hosts_are_retired_is_replaced])
