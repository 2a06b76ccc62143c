#!/usr/bin/env python3
"""Without an address, `serve` and the proxy accept only clients on their own host."""

import socket
import subprocess
import sys

from cbtest import lab, serve
from cbtest.beanstalk import connect
from cbtest.testing import check, equal, until

ALL = {"COOLBEANS_DEFAULT_LISTEN": "::"}
PROXY = "coolbeans-proxy", "--nodes", "127.0.0.1:1"
SERVE = "coolbeans", "serve", "--temporary"
OWN = lab.SUBNET + "1"


def listeners(c, name, *command, **how):
    """Runs the command, and returns the addresses on which its proxy listens."""
    ready = c.dir / f"{name}.ready"
    flag = "--ready-file" if command[0] == PROXY[0] else "--proxy-options=--ready-file"
    c.spawn(name, *command, f"{flag}={ready}", **how)
    until(f"{name} listens", 60, lambda: ready.exists() or not c.is_alive(name))
    check(c.is_alive(name), c.log(name))
    return ready.read_text().split()


def is_open_to(host):
    return host.run(sys.executable, "-c", f"import socket; socket.create_connection(('{OWN}', 11300))")[0] == 0


def loopback(net):
    c, other = serve.rig(net, "loopback"), net.host(11)
    for name, command in ("proxy", PROXY), ("serve", SERVE):
        equal(listeners(c, name, *command), ["127.0.0.1:11300", "[::1]:11300"], f"the listeners of {name}")
        check(not is_open_to(other), f"another host reaches {name}")
        equal(len(c.lines(name, "listen.loopback")), 1, "hints in the log")
        if name == "serve":
            equal([connect(at).put(b"job") for at in ("127.0.0.1:11300", "[::1]:11300")], [1, 2], "the ids")
        c.stop(name)
    first, second = listeners(c, "chosen", *PROXY, "-p", 0)
    equal(second, first.replace("127.0.0.1", "[::1]"), "the port that the system chose")
    with socket.create_server(("::1", 11300), family=socket.AF_INET6):
        c.tool.refuses("[::1]:11300", *SERVE[1:])
    c.stop("chosen")
    c.end(False)


def without_ipv6(net):
    c, host = serve.rig(net, "ipv4"), net.host(11)
    host.shell("ip address del ::1/128 dev lo")
    for name, command in ("proxy", PROXY), ("serve", SERVE):
        equal(listeners(c, name, *command, host=host), ["127.0.0.1:11300"], f"the listeners of {name}")
        c.stop(name)
    c.end(False)


def all_addresses_are_only_a_default(net):
    c, other = serve.rig(net, "all"), net.host(11)
    link, pem = c.dir / "beanstalkd", c.dir / "server.pem"
    link.symlink_to(net.bin / "coolbeans")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-noenc", "-subj", "/CN=queue",
                    "-out", pem, "-keyout", pem], check=True, capture_output=True)
    tls = f"--listen-tls=127.0.0.1:11306 --client-tls-cert={pem}"
    for number, (command, env, wanted) in enumerate([
            ((link,), {}, "[::]:11300"), ((link, "-l", "127.0.0.1"), {}, "127.0.0.1:11300"),
            (PROXY, ALL, "[::]:11300"), ((*PROXY, "-l", "127.0.0.1"), ALL, "127.0.0.1:11300"),
            ((*PROXY, *tls.split()), ALL, "127.0.0.1:11306"),
            ((*PROXY, "--namespace=shop=127.0.0.1:11310"), ALL, "127.0.0.1:11310")]):
        name = f"server{number}"
        equal(listeners(c, name, *command, env=env), [wanted], f"the listeners of {command}")
        equal(is_open_to(other), wanted == "[::]:11300", f"whether another host reaches {command}")
        equal(c.lines(name, "listen.loopback"), [], "hints in the log")
        c.stop(name)

    serve.start(c, "tls", "--temporary", "--proxy-options", tls, env=ALL)
    check(not is_open_to(other), "another host reaches the port without TLS")
    c.stop("tls")
    with socket.create_server(("127.0.0.1", 11400)) as listener:
        c.prefix["activated"] = ["sh", "-c", 'LISTEN_FDS=1 LISTEN_PID=$$ exec "$@" 3<&0', "sh"]
        equal(listeners(c, "activated", *PROXY, env=ALL, stdin=listener), ["127.0.0.1:11400"], "the inherited socket")
    c.stop("activated")
    c.end(False)


def another_host_does_not_dial_its_own_loopback(net):
    c, other = serve.rig(net, "remote"), net.host(11)
    listeners(c, "serve", *SERVE, "-l", "::")
    tool = c.tool.using(f"--proxy={OWN}:11300")
    job = tool.json("put", "mail", "x", host=other)["id"]
    tool("put", "mail", "y", "--namespace=shop", host=other)
    for command in "tubes", "status", "clear mail --yes", f"delete {job} --namespace=shop":
        tool.refuses("on that host", *command.split(), host=other)
    equal([t["name"] for t in tool.json("tubes")["tubes"] if t["ready"]], ["mail", "shop/mail"], "the tubes")
    for command in f"show {job}", "pause mail 1h", f"delete {job}":
        tool(*command.split(), host=other)
    c.stop("serve")
    c.end(False)


if __name__ == "__main__":
    lab.main([loopback, without_ipv6, all_addresses_are_only_a_default, another_host_does_not_dial_its_own_loopback])
