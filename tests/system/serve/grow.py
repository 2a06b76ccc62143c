#!/usr/bin/env python3
"""As in its guide, `coolbeans serve` takes over from a beanstalkd, and grows from loopback to three hosts."""

# runs: docs/operations/serve.md#start:1,2 #grow-to-three:1,2

import shlex

from cbtest import lab, manual, serve, testing
from cbtest.beanstalk import connect
from cbtest.testing import equal, until

NAMES = "10.88.0.11 a\n10.88.0.12 b\n10.88.0.13 c\n"


def grow(net, uses_tls):
    c = serve.rig(net, "grow")
    hosts = dict(zip(("n1", "n2", "n3"), net.hosts(names=NAMES)))
    if uses_tls:
        c.tool("cluster", "new", "shop", "n1=a", "n2=b", "n3=c")
        c.tool.env["COOLBEANS_IDENTITY"] = c.dir / "shop/admin.bundle"

    def start(name, section, *more):
        line = manual.block(f"docs/operations/serve.md#{section}").text.replace("--name n1", f"--name {name}")
        line = line.replace("/var/lib/beanstalkd", shlex.quote(str(c.dir / name)))
        line = line.replace("--insecure", shlex.quote(f"--tls-cert={c.dir}/shop/{name}.bundle")) if uses_tls else line
        serve.start(c, name, *shlex.split(line), *more, program=(), host=hosts[name])
        return f"{hosts[name].address}:11300"

    def follow(section, name, **how):
        def run(line):
            if line == "coolbeans status":  # the leader reports a new member as healthy a moment later
                until("fault tolerance", 30, lambda: c.tool.json("status", code=None, host=hosts[name])["survives"])
            done = c.tool(*shlex.split(line)[1:], code=None, host=hosts[name], **how)
            return done.returncode, done.stderr + done.stdout
        manual.follow(f"docs/operations/serve.md#{section}", run, 2)

    with c.beanstalkd("n1") as client:
        jobs = {client.put(b"old"): b"old"}
    c.kill("n1")
    with connect(start("n1", "start", "-l", "::")) as client:
        jobs[client.put(b"new")] = b"new"
    follow("start", "n1", identity="none")
    c.stop("n1")
    addresses = {name: start(name, "grow-to-three") for name in ("n2", "n1", "n3")}
    waiting = c.tool.using("--dir", c.dir / "n3")
    until("a leader, seen from a node that waits to be added", 30,
          lambda: waiting("status", code=None, host=hosts["n3"]).returncode == 0)
    follow("grow-to-three", "n3")
    c.stop("n1")
    c.tool.refuses("one of 3 members", "serve", "-b", c.dir / "n1", host=hosts["n1"])
    with connect(addresses["n3"]) as client:
        equal(dict(client.reserve(30) for _ in jobs), jobs, "the jobs without n1")
    start("n1", "grow-to-three")
    c.kill("n2")
    with connect(addresses["n1"]) as client:  # only n1 and n3 are left, so they must reach each other
        client.put(b"last")
    c.tool.refuses("another network namespace", "status", "--dir", c.dir / "n1")
    c.stop("n1", "n3")
    c.end(False)
    manual.check_all_run()


def without_tls(net):
    grow(net, uses_tls=False)


@testing.long
def with_tls(net):
    grow(net, uses_tls=True)


if __name__ == "__main__":
    lab.main([without_tls, with_tls])
