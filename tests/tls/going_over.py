#!/usr/bin/env python3
"""A cluster of the first release with --insecure becomes one of the present programs with TLS, host by host, while clients work: no
job is lost, no client sees an error, and only those of a proxy whose program is exchanged connect again."""

from hosts import SOON_S, Hosts
import first_release
from lib import testing
from lib.checker import check as violations
from lib.testing import check, equal, say, until
from upgrade import Loads

PUT_MAX_S = 5


class GoingOver(Hosts):
    """The daemons keep their flags, as they do in node.env and proxy.env."""

    def __init__(self, options):
        self.new, self.old = options.bin, first_release.programs(options.work.parent / "first-release")
        super().__init__(options, "going-over", proxies=2)

    def spawn_on(self, host, name, role, *words):
        conf = self.etc(host) / f"{role}.conf"
        self.bin = self.new if conf.exists() else self.old
        self.spawn(name, f"coolbeans-{role}", "--name", name, *words, *(("--config", conf) if conf.exists() else ()))

    def start(self, name):
        self.data(name).parent.mkdir(parents=True, exist_ok=True)
        self.spawn_on(name, name, "node", "--data-dir", self.data(name), "--insecure",
                      "--cluster", ",".join(f"{n}={a}" for n, a in self.grpc.items()))

    def start_proxy(self, i):
        self.spawn_on(f"n{i + 1}", f"p{i + 1}", "proxy", "--nodes", ",".join(self.grpc.values()), "-l", "127.0.0.1",
                      "-p", self.ports[i])


def exchange(c, load, i, name):
    closed = load.closed()
    c.install(name, "--tls-mode", "allow")
    c.stop(name)
    c.start(name)
    goal = c.status(c.leader())["applied"]
    until(f"{name} follows", SOON_S, lambda: (s := c.status(name)) and s["applied"] >= goal)
    equal(load.closed(), closed, f"connections that ended while {name} was exchanged")
    if i < len(c.ports):
        c.stop(f"p{i + 1}")
        c.start_proxy(i)
    load.work_on()


def going_over(options):
    with GoingOver(options) as c:
        with Loads(c, options.seed) as load:
            for each in load.each:
                each.pace = 0.02  # the consumers keep up, so little is left to drain
            load.work_on()
            for i, name in enumerate(c.names):
                exchange(c, load, i, name)
            c.whole(c.identity("n1", "operator"))
            closed = load.closed()
            for mode in "prefer", "require":
                for name in c.names:
                    c.install(name, "--tls-mode", mode)
                    c.reload(name)
                    load.work_on()
                    c.whole(c.identity(name, "operator"))
            equal(load.closed(), closed, "connections that ended while TLS was turned on")
        c.run("members", "--nodes", ",".join(c.grpc.values()), identity="none", codes=(1,))
        say(f"{sum(each.acked for each in load.each)} puts, the longest took {load.longest_put():.3f} s")
        check(load.longest_put() < PUT_MAX_S, "that is a stop")
        equal(violations(load.each[0].drain()), [], "violations")


if __name__ == "__main__":
    first_release.skip_without()
    testing.main([going_over], testing.parse(testing.parser(__doc__)))
