"""The hosts that hosts.sh has booted, and the steps that several tests of the manual share."""

import concurrent.futures
import ctypes
import os
import shutil
import subprocess

from cbtest import manual, testing
from cbtest.beanstalk import connect
from cbtest.testing import check, until

ENVIRONMENT = ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"]
PATIENCE_S = 180
OLD = "./old"  # the packages of the previous release


class Host:
    def __init__(self, options, name, pid, member):
        self.name, self.pid, self.member = name, pid, member
        self.root, self.build = options.work / name, options.bin.parent
        self.cwd, self.data = self.root / "srv/packages", self.root / "var/lib/coolbeans/node"

    def run(self, script, typed=None):
        """Returns the exit status and the output. With `typed`, the script has a terminal, and that is its input."""
        shell = ["bash", "-ec", script] if typed is None else ["script", "--echo=never", "-qec", script, "/dev/null"]
        enter = ["nsenter", "--target", self.pid, "--all", "env", "-i", "-C", "/srv/packages", *ENVIRONMENT]
        done = subprocess.run([*enter, *shell], input=typed or "", stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, errors="replace", timeout=PATIENCE_S, check=False)
        return done.returncode, done.stdout.replace("\x1b[K", "")  # on a terminal, the tool clears its progress line

    def __call__(self, script):
        code, output = self.run(script)
        check(code == 0, f"{self.name}: exit status {code} of {script}\n{output}")
        return output

    def stop(self):
        self("systemctl stop coolbeans-node")

    def start(self):
        self.run("systemctl start coolbeans-node")

    def log(self):
        return self("journalctl --unit coolbeans-node --output cat")

    def wait_for(self, script):
        until(f"{self.name}: {script}", PATIENCE_S, lambda: self.run(script)[0] == 0, every=0.3)

    def follow(self, place, number=1, typed=None, **how):
        return manual.follow(f"docs/{place}", lambda script: self.run(script, typed), number, **how)

    def client(self, port=11300):
        """Returns a client of this host's loopback address. Only a short-lived thread enters the host's network."""
        def inside():
            with open(f"/proc/{self.pid}/ns/net", "rb") as network:
                check(ctypes.CDLL(None).setns(network.fileno(), testing.CLONE_NEWNET) == 0, f"cannot enter {self.name}")
            return connect(f"127.0.0.1:{port}", PATIENCE_S)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            return pool.submit(inside).result()

    def job_count(self):
        with self.client() as client:
            stats = client.stats()
        return sum(stats[f"current-jobs-{state}"] for state in ("ready", "reserved", "delayed", "buried"))

    def install(self, authority, packages="."):
        """Installs the packages and this host's bundle, which the host `authority` has created."""
        shutil.copy(authority.cwd / f"prod/{self.member}.bundle", self.cwd)
        self(f"apt install {packages}/coolbeans*.deb; coolbeans install {self.member}.bundle")


def booted(options):
    """Returns the hosts in the order of hosts.sh's arguments. Their members are n1, n2 and so on."""
    pairs = (pair.split("=") for pair in os.environ["CBTEST_HOSTS"].split())
    return [Host(options, name, pid, f"n{i}") for i, (name, pid) in enumerate(pairs, 1)]


def install_cluster(hosts, packages="."):
    """Creates a cluster with TLS, whose CA directory is on the first host."""
    first = hosts[0]
    first(f"apt install {packages}/coolbeans_*.deb")
    first("coolbeans cluster new prod " + " ".join(f"{host.member}={host.name}" for host in hosts))
    for host in hosts:
        host.install(first, packages)
    wait_healthy(first, (len(hosts) - 1) // 2)


def wait_healthy(host, tolerance=1):
    host.wait_for(f"coolbeans status --survives {tolerance}")


def lead(host):
    """Makes the host's member the leader, as it is in the manual's examples."""
    host.wait_for(f"coolbeans transfer-leader {host.member}")
    wait_healthy(host)


def main(steps):
    """Runs steps that build on each other, each with the hosts as its arguments."""
    def the_page(options):
        hosts = booted(options)
        for step in steps:
            testing.say(f"--- {step.__name__}")
            step(*hosts)
    testing.main([the_page, manual.check_all_run])
