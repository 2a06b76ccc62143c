#!/usr/bin/env python3
"""Three hosts are installed from the build by deploy/examples/three-hosts, and serve a job under systemd."""
# runs: deploy/examples/three-hosts/README.md#on-each-host:1,2,3 #check-the-cluster:1,2

import os
import re
import shutil
import subprocess

import hosts
from cbtest import ROOT, manual
from cbtest.testing import check

EXAMPLE = "deploy/examples/three-hosts"
PAGE = f"{EXAMPLE}/README.md"


def outside(host, *prefix):
    """The hosts have neither cmake nor nft, so those run here, aimed at the host's files or network."""
    def run(script):
        done = subprocess.run([*prefix, "bash", "-ec", script.replace("sudo ", "")], cwd=ROOT, text=True, check=False,
                              env={**os.environ, "DESTDIR": host.root},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.returncode, done.stdout
    return run


def install(*cluster):
    loaded = subprocess.check_output(["ldd", f"{cluster[0].build}/bin/coolbeans-node"], text=True)
    for number, host in enumerate(cluster, 1):
        network = ["nsenter", "--target", host.pid, "--net"]
        subprocess.run([*network, "ip", "address", "add", f"192.0.2.1{number}/24", "dev", "eth0"], check=True)
        for library in re.findall(r"/\S*/libraft\S*", loaded):
            shutil.copy(library, host.root / "usr/lib")  # in place of scripts/setup
        shutil.copytree(ROOT / EXAMPLE, host.cwd / EXAMPLE)
        manual.follow(f"{PAGE}#on-each-host", outside(host), 1, replace={"build/release": str(host.build)})
        manual.follow(f"{PAGE}#on-each-host", outside(host, *network), 2)
        manual.follow(f"{PAGE}#on-each-host", host.run, 3, replace={"node-n1": f"node-{host.member}"})


def use(a, _b, c):
    a.wait_for(manual.block(f"{PAGE}#check-the-cluster", 1).text)
    printed = manual.follow(f"{PAGE}#check-the-cluster", c.run, 2)
    check("RESERVED 1 5" in printed, printed)


if __name__ == "__main__":
    hosts.main([install, use])
