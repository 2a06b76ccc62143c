#!/usr/bin/env python3
"""Under `coolbeans serve`, the commands that the programs print repair a cluster and keep all jobs."""

import os
import subprocess

from cbtest import lab, repairs, serve, testing
from cbtest.beanstalk import connect
from cbtest.testing import check, until

NAMES = "10.88.0.11 a\n10.88.0.12 b\n10.88.0.13 c\n"
CLUSTER = "n1=a:11301,n2=b:11301,n3=c:11301"


class Host:
    """Has its volume at the same path as the others, as containers do. The node's directory is a mount point."""

    def __init__(self, c, member, host, flags):
        self.c, self.member, self.host, self.flags = c, member, host, flags
        self.volume, self.data = c.dir / "the volume", host.dir / "node"
        (host.dir / "volume/coolbeans/node").mkdir(parents=True)
        self.volume.mkdir(exist_ok=True)
        self.data.mkdir()
        host.shell(f"mount --bind {host.dir}/volume '{self.volume}'",
                   f"mount --bind {self.data} '{self.volume}/coolbeans/node'")

    def run(self, script, typed=None):
        shell = ["bash", "-ec", script] if typed is None else ["script", "--echo=never", "-qec", script, "/dev/null"]
        env = {**os.environ, "PATH": f"{self.c.bin}:{os.environ['PATH']}", **self.c.tool.env}
        env.pop("SUDO_USER", None)
        done = subprocess.run([*self.host.enter, "env", "-C", self.host.dir, *shell], input=typed or "", env=env,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
        return done.returncode, done.stdout

    def spawn(self, cluster=CLUSTER):
        self.c.spawn(self.member, "coolbeans", "serve", "-b", self.volume, "--name", self.member, "--cluster", cluster,
                     "-l", "::", *self.flags, host=self.host)

    def start(self, cluster=CLUSTER):
        before = len(self.c.lines(self.member, "serve.ready"))
        self.spawn(cluster)
        until(f"{self.member} is ready or has exited", repairs.PATIENCE_S,
              lambda: len(self.c.lines(self.member, "serve.ready")) > before or not self.c.is_alive(self.member))

    def stop(self):
        if self.c.is_alive(self.member):
            self.c.process[self.member].terminate()
        self.c.process[self.member].wait(repairs.PATIENCE_S)

    def log(self):
        return self.c.log(self.member)

    def client(self):
        return connect(f"{self.host.address}:11300", repairs.PATIENCE_S)


def start(net, uses_tls=False):
    c = serve.rig(net, "repairs")
    if uses_tls:
        c.tool("cluster", "new", "shop", "n1=a", "n2=b", "n3=c")
        c.tool.env["COOLBEANS_IDENTITY"] = str(c.dir / "shop/admin.bundle")
    hosts = [Host(c, f"n{i}", host, [f"--tls-cert={c.dir}/shop/n{i}.bundle" if uses_tls else "--insecure"])
             for i, host in enumerate(net.hosts(names=NAMES), 1)]
    for host in hosts:
        host.start()
    return repairs.Scenarios(hosts)


def quick(net):
    scenarios = start(net)
    scenarios.diverged_member()
    scenarios.corrupt_disk()
    scenarios.lost_quorum()


@testing.long
def with_tls(net):
    scenarios = start(net, uses_tls=True)
    for command in "status", "member add n4=d:11301", "backup file", "tubes", "upgrade-plan", "can-stop n1", "doctor":
        code, output = scenarios.hosts[0].run(f"COOLBEANS_IDENTITY=none coolbeans {command} --timeout 1s")
        check(code != 0 and "COOLBEANS_IDENTITY" in output and "is no leader" not in output, f"{command}: {output}")
    scenarios.lost_disk()
    scenarios.diverged_member()
    scenarios.corrupt_disk()
    scenarios.lost_quorum()


@testing.long
def reset_majority(net):
    start(net).reset_majority()


@testing.long
def all_hosts_move(net):
    scenarios = start(net)
    for host in scenarios.hosts:
        host.stop()
        host.host.write("hosts", "127.0.0.1 localhost\n" + NAMES.replace("\n", "2\n"))
    for host in scenarios.hosts:
        host.start(CLUSTER.replace(":", "2:"))
    first = scenarios.hosts[0]
    until("all nodes reply", repairs.PATIENCE_S, lambda: first.run("coolbeans status")[1].count("2:11301") == 3)
    repairs.follow(first, repairs.wait_for_fix(first, "member move"))
    scenarios.check_repaired("moved")


if __name__ == "__main__":
    lab.main([quick, with_tls, reset_majority, all_hosts_move])
