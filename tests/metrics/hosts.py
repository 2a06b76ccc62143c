#!/usr/bin/env python3
"""What `coolbeans doctor` and `stop-safely` make of the host that they run on."""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "field"))

import lab  # noqa: E402


def the_host_matters(net):
    names = f"{lab.SUBNET}11\tqueue-a\n"
    own, other = net.host(11, names=names), net.host(12, names=names)
    own.node("n1", "--cluster", "n1=queue-a:11301")

    def tool(host, *words):
        """No systemctl is in its reach."""
        return host.run("env", f"PATH={host.dir}", net.bin / "coolbeans", *words, "--nodes", f"{own.address}:11301")

    def expect(host, words, text):
        status, said = tool(host, *words.split())
        lab.check(status == 1 and text in said, f"{words}: exit {status}: {said}")

    lab.until("a leader", 30, lambda: tool(other, "status")[0] == 0)
    expect(other, "stop-safely n1 --force", "not this host")
    expect(own, "stop-safely n1", "needs every member")
    expect(own, "stop-safely n1 --force", "cannot run systemctl")
    other.write("hosts", "")
    expect(other, "doctor", "queue-a:11301 does not resolve here")


lab.main([the_host_matters])
