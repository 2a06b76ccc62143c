#!/usr/bin/env python3
"""No command of the protocol reaches another namespace, or runs without its permission."""

import re
import signal

from cbtest import ROOT, testing
from cbtest.beanstalk import Client
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.service import Service
from cbtest.testing import check, equal

ANY = "put work read"
# For each row of bs_word.def: its arguments, the permissions that allow it, and its reply in a namespace without jobs.
# {id} becomes each foreign job, and {tube} each name for a foreign tube.
COMMANDS = {
    "put": ("0 0 60 1\r\nx", "put", "INSERTED"),
    "use": ("{tube}", ANY, "USING {tube}"),
    "watch": ("{tube}", ANY, "WATCHING"),
    "ignore": ("{tube}", ANY, "WATCHING"),
    "list-tube-used": ("", ANY, "USING"),
    "list-tubes-watched": ("", ANY, "OK"),
    "quit": ("", ANY, ""),
    "reserve": ("", "work", "TIMED_OUT"),  # by the half-close
    "reserve-with-timeout": ("0", "work", "TIMED_OUT"),
    "reserve-job": ("{id}", "work", "NOT_FOUND"),
    "delete": ("{id}", "work", "NOT_FOUND"),
    "release": ("{id} 0 0", "work", "NOT_FOUND"),
    "bury": ("{id} 0", "work", "NOT_FOUND"),
    "touch": ("{id}", "work", "NOT_FOUND"),
    "kick": ("100", "work", "KICKED 0"),
    "coolbeans-move": ("{id} 0 0", "work", "NOT_FOUND"),
    "kick-job": ("{id}", "work", "NOT_FOUND"),
    "pause-tube": ("{tube} 600", "work", "NOT_FOUND"),
    "stats": ("", "work read", "OK"),
    "stats-job": ("{id}", "work read", "NOT_FOUND"),
    "stats-tube": ("{tube}", "work read", "NOT_FOUND"),
    "list-tubes": ("", "work read", "OK"),
    "peek": ("{id}", "read", "NOT_FOUND"),
    "peek-ready": ("", "read", "NOT_FOUND"),
    "peek-delayed": ("", "read", "NOT_FOUND"),
    "peek-buried": ("", "read", "NOT_FOUND"),
    "coolbeans-cluster": ("", "", "UNKNOWN_COMMAND"),
    "coolbeans-namespace": ("", ANY, "OK"),
    "coolbeans-source": ("0", "", "UNKNOWN_COMMAND"),
    "coolbeans-pause": ("{tube} 0", "put+work", "PAUSED"),
    "delete-if": ("{id} ready", "", "UNKNOWN_COMMAND"),
    "bury-if": ("{id} ready", "", "UNKNOWN_COMMAND"),
    "kick-if": ("100 buried", "", "UNKNOWN_COMMAND"),
    "delete-here": ("{id}", "", "UNKNOWN_COMMAND"),
    "delete-here-if": ("{id} ready", "work", "NOT_FOUND"),
}
FOREIGN_TUBES = ["default", "secret", "blog/default", "blog/secret", "shopping/secret", "shop", "shop/"]
GUESSES = ["secret", "blog/secret", "../blog/secret", "/blog/secret", "shop"]
# What a client has done before the command. A proxy keeps no copy of more than 16 watched tubes.
PREPARATIONS = [[], [b"use blog/default", b"watch blog/default"], [b"watch t%d" % i for i in range(20)]]


def line_of(word, job=1, tube="mail"):
    return f"{word} {COMMANDS[word][0]}".strip().format(id=job, tube=tube).encode() + b"\r\n"


def every_command_has_an_entry(_options):
    table = (ROOT / "src/proxy/protocol/bs_word.def").read_text()
    equal(set(COMMANDS), set(re.findall(r'^BS_COMMAND\(\w+,\s*"([^" ]+)', table, re.M)), "the commands")


class Foreign:
    """Jobs in every state in each of FOREIGN_TUBES, seen through an ordinary listener."""

    def __init__(self, client):
        self.client, self.jobs = client, []
        for tube in FOREIGN_TUBES:
            client.use(tube)
            self.jobs += [client.put(b"secret", ttr=3600, delay=delay) for delay in (0, 3600, 0, 0)]
            client.reserve_job(self.jobs[-1])
            client.bury(client.reserve_job(self.jobs[-2])[0])
        self.original = self.state()

    def state(self):
        rows = [*map(self.client.stats_job, self.jobs), *map(self.client.stats_tube, FOREIGN_TUBES)]
        return [{key: value for key, value in row.items() if key not in ("age", "time-left")} for row in rows]


def connect_all(address):
    """Returns a connection for each command and preparation."""
    clients = [(word, Client(address), lines) for word in COMMANDS for lines in PREPARATIONS]
    for _, client, lines in clients:
        list(client.pipelined([*lines, b"list-tube-used"]))
    return [(word, client) for word, client, _ in clients]


def try_command(word, client, foreign):
    arguments, _, expected = COMMANDS[word]
    cases = [(job, tube) for job in (foreign.jobs if "{id}" in arguments else [0])
             for tube in (GUESSES if "{tube}" in arguments else [""])]
    client.send(b"".join(line_of(word, *case) for case in cases))
    if word == "reserve":
        client.half_close()
    for _, tube in cases if expected else []:
        reply = client.raw_reply().decode()
        check(reply.startswith(expected.format(tube=tube)), f"{word}: {reply}")
        reply = reply.replace('namespace: "shop"', "")
        check(tube or not re.search(r"secret|shop|current-jobs-\w+: [1-9]", reply), f"{word} reveals {reply}")
        if word == "put":
            job = int(reply.split()[1])
            equal(foreign.client.stats_job(job)["tube"], "shop/" + client.list_tube_used(), "the tube of a put")
            client.delete(job)
    if word in ("use", "watch"):
        equal(client.finish(b"peek-ready\r\nkick 9\r\nreserve\r\n"), b"NOT_FOUND\r\nKICKED 0\r\nTIMED_OUT\r\n", word)
    client.close()


def try_all(clients, foreign):
    for word, client in clients:
        try_command(word, client, foreign)
    equal(foreign.state(), foreign.original, "the foreign jobs and tubes")


def no_command_reaches_another_namespace(options):
    with Cluster(options, "isolation") as c:
        foreign, proxy = Foreign(c.client()), Service(c, "proxy", free_address())
        proxy.configure(nodes=c.addresses(), namespace=[f"shop={proxy.address}", f"blog={(blog := free_address())}"])
        proxy.start()
        try_all(connect_all(proxy.address), foreign)

        clients = connect_all(proxy.address)
        c.kill(c.leader())
        try_all(clients, foreign)

        clients = connect_all(proxy.address)
        proxy.restart()
        try_all(clients, foreign)

        proxy.process.send_signal(signal.SIGKILL)
        proxy.process.wait()
        clients = [(word, Client(proxy.address)) for word in COMMANDS]  # the stored socket queues them
        proxy.start()
        try_all(clients, foreign)
        equal(Client(blog).reserve(0)[1], b"secret", "the owner's reserve")


def permissions(options):
    ports = {may: free_address() for may in ("put", "work", "read", "put+read", "put+work")}
    args = [f"--namespace=shop={address},may={may}" for may, address in ports.items()]
    with Cluster(options, "permissions", nodes=1, proxy_args=args, http=True) as c:
        forbidden = 0
        for may, address in ports.items():
            for word, (_, allowed_by, _) in COMMANDS.items():
                is_forbidden = not any(set(needs.split("+")) <= set(may.split("+")) for needs in allowed_by.split())
                with Client(address) as client:
                    equal(client.finish(line_of(word)) == b"UNKNOWN_COMMAND\r\n", is_forbidden, f"{word}, may={may}")
                forbidden += is_forbidden
        equal(c.samples("p1")['coolbeans_proxy_namespace_forbidden_total{ns="shop"}'], forbidden, "the counter")
        equal(c.client().stats()["total-jobs"], 3, "jobs")

        # A worker that may not put its next step must not finish the current one.
        worker = Client(ports["work"])
        job = worker.reserve(0)[0]
        equal(worker.finish(line_of("put") + line_of("delete", job)), b"UNKNOWN_COMMAND\r\n", "the replies")
        equal(Client(ports["work"]).reserve(30)[0], job, "the job that returns")


def policies_use_full_names(options):
    ports = {name: free_address() for name in ("shop", "blog")}
    with Cluster(options, "policies", nodes=1, proxy_args=[f"--namespace={n}={a}" for n, a in ports.items()]) as c:
        shop, blog = map(Client, ports.values())
        shop.stats()  # waits for the feature level
        for i, key in enumerate(["unique=body", "dedup-window=5m"]):
            c.tool("policy", "apply", "-", "--yes", c.via_nodes, feed=f"* {key}".encode())
            ids = [client.put(b"%d" % i) for client in (shop, shop, blog)]
            check(ids[0] == ids[1] != ids[2], f"{key}: {ids}")
        for client, tube, origin in (shop, "shop/default", "default"), (blog, "blog/default", None):
            c.tool("policy", "set", tube, "max-attempts=1", "dead-letter=shop/failed", c.via_nodes)
            client.release(job := client.reserve(0)[0])
            equal([shop.stats_job(job).get(key) for key in ("tube", "origin")], ["failed", origin], "a dead letter")
        equal(blog.finish(line_of("delete", job)), b"NOT_FOUND\r\n", "a job that has left the namespace")

        c.tool("policy", "apply", "-", "--yes", c.via_nodes, feed=b"shop/* concurrency=1")
        second, first = shop.put(b"2"), shop.reserve(0)[0]
        shop.send(b"reserve\r\n" + line_of("delete", first))
        equal([shop.job_reply("RESERVED", ())[0], shop.line()], [second, "DELETED"], "a delete behind a reserve")


def lists_and_totals_survive_a_restart(options):
    address, names = free_address(), [f"{i:n>195}" for i in range(1000)]  # several messages of the longest names
    with Cluster(options, "lists", nodes=1, proxy_args=[f"--namespace=shop={address}"]) as c:
        with c.client() as other, Client(address) as shop:
            for client in other, shop:
                list(client.pipelined(line for name in names for line in (b"use " + name.encode(), b"put 0 0 9 0\r\n")))
            shop.ask("use " + "n" * 196, "BAD_FORMAT")
            shop.pause_tube("default", 600)
        c.stop_all()
        c.start_all()
        shop = Client(address)
        equal(sorted(shop.list_tubes()), sorted(["default", *names]), "the tubes")
        equal([shop.stats()[key] for key in ("current-tubes", "current-jobs-ready", "total-jobs")],
              [1001, 1000, 1000], "stats")
        equal(shop.stats_tube("default")["pause"], 600, "the pause")


def the_tool_does_not_use_a_namespace_by_accident(options):
    with Cluster(options, "tool", nodes=1, proxies=0) as c:
        proxy = Service(c, "proxy", free_address())
        proxy.configure(nodes=c.addresses(), namespace=f"shop={proxy.address}")
        proxy.start()
        shop = Client(proxy.address)
        shop.put(b"kept")
        c.tool.refuses("namespace", "put", "default", "x", c.via_nodes, "--proxy", proxy.address)
        equal(shop.stats()["total-jobs"], 1, "jobs")


if __name__ == "__main__":
    testing.main([every_command_has_an_entry, no_command_reaches_another_namespace, permissions,
                  policies_use_full_names, lists_and_totals_survive_a_restart,
                  the_tool_does_not_use_a_namespace_by_accident])
