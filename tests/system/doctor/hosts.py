#!/usr/bin/env python3
"""What `coolbeans doctor` and `stop-safely` make of the host that they run on."""

from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import check, until


def the_host_matters(net):
    names = f"{lab.SUBNET}11\tqueue-a\n"
    own, other = net.host(11, names=names), net.host(12, names=names)
    c = Cluster(net, "hosts", hosts=[own], proxies=0)
    c.start_node("n1", "--cluster", "n1=queue-a:11301")

    def tool(host, *words):
        """No systemctl is in its reach."""
        done = c.tool.using(PATH=host.dir)(*words, c.via_nodes, host=host, code=None)
        return done.returncode, done.output

    def expect(host, words, text):
        status, said = tool(host, *words.split())
        check(status == 1 and text in said, f"{words}: exit {status}: {said}")

    until("a leader", 30, lambda: tool(other, "status")[0] == 0)
    expect(other, "stop-safely n1 --force", "not this host")
    expect(own, "stop-safely n1", "needs every member")
    expect(own, "stop-safely n1 --force", "cannot run systemctl")
    own.shell(f"cp -a /etc {own.dir}/etc", f"mount --bind {own.dir}/etc /etc", "mkdir -p /etc/coolbeans")
    for port, said in (11401, "not this host's coolbeans-node service"), (11301, "cannot run systemctl"):
        own.shell(f"printf '# n1=a:11301\\ncluster = n1=queue-a:{port}\\n' >/etc/coolbeans/node.conf")
        expect(own, "stop-safely n1 --force --skip-config-check", said)
    other.write("hosts", "")
    expect(other, "doctor", "queue-a:11301 does not resolve here")


lab.main([the_host_matters])
