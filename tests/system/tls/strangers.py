#!/usr/bin/env python3
"""Without the right certificate a node's ports give a closed connection, and its log says who and why; a role may call what it needs
and no more; garbage leaves service and memory as they were."""

import contextlib
import http.client
import os
import random
import socket
import ssl

import grpc

from cbtest import testing
from cbtest.bundles import SOON_S, days_ago
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, say, until

GROWTH_MAX = 2 << 20
METHODS = {"/grpc.health.v1.Health/Check": "proxy", "/coolbeans.v1.Queue/Session": "proxy",
           "/coolbeans.v1.Jobs/ListTubes": "operator",
           **{f"/coolbeans.v1.Cluster/{m}": "operator" for m in ("Status", "Identify", "Change")},
           **{f"/coolbeans.v1.Cluster/{m}": "node" for m in ("Exchange", "State")}}
PORTS = ["grpc", "raft", "http"]
UNEXPECTED_MESSAGE = b"\x15\x03\x03\x00\x02\x02\x0a"  # a TLS alert, so that the client can report the cause
ROLES = ["proxy", "operator", "node"]


def grpc_port(c, name):
    return int(c.grpc[name].rpartition(":")[2])


def serves(c):
    with c.client() as client:
        body = os.urandom(60000)
        client.use("probe")
        job = client.put(body)
        check(client.reserve_job(job) == (job, body), "a job came back changed")
        client.delete(job)


def context(c, identity=None):
    tls = ssl.create_default_context(cafile=c.tls.ca / "ca.crt")
    tls.verify_flags |= ssl.VERIFY_X509_STRICT
    if identity:
        tls.load_cert_chain(identity)
    return tls


def refused(c, node, port, tls, *words):
    with socket.create_connection(("127.0.0.1", port), SOON_S) as raw:
        source = f"from=127.0.0.1:{raw.getsockname()[1]} "
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            with tls.wrap_socket(raw, server_hostname="127.0.0.1") if tls else raw as s:
                s.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
                is_plain_grpc = not tls and port == grpc_port(c, node)
                equal(s.recv(100), UNEXPECTED_MESSAGE if is_plain_grpc else b"", "what a stranger is told")
    c.wait_for_line(node, "tls.refused", source, *words)


def certificates(options):
    with Cluster(options, "strangers", tls=True) as c:
        c.tls.whole()
        c.tool("cluster", "new", "shop", "n1=127.0.0.1", "--dir", "other")
        c.tool("cluster", "bundle", "--dir", c.tls.ca, "node", f"late={free_address()}", "--days", 1, prefix=days_ago(9))
        for node, port in ("n1", grpc_port(c, "n1")), ("n2", grpc_port(c, "n2") + 1):
            refused(c, node, port, None, "the peer does not use TLS")
            refused(c, node, port, context(c), "did not return a certificate")
            refused(c, node, port, context(c, c.dir / "other/admin.bundle"), "operator/admin", "not signed by a CA")
            refused(c, node, port, context(c, c.tls.bundle("late")), "node/late", "has expired")
        for role in "proxy", "operator":
            refused(c, "n3", grpc_port(c, "n3") + 1, context(c, c.tls.identity("n1", role)), "port=raft", f"{role}/n1", "role")
        for role in ROLES:
            check_methods(c, role)
        c.wait_for_line("n1", "tls.denied", "coolbeans://shop/proxy/n1", "Cluster/Change")
        check("has the role proxy" in c.tool("remove", "n3", identity=c.tls.identity("n1", "proxy"), code=1).output, "a proxy as operator")
        for identity in "none", c.dir / "other/admin.bundle":
            said = c.tool("members", "--nodes", c.grpc["n3"], identity=identity, code=1).output
            check("certificate" in said, f"the tool gives no hint: {said}")
        serves(c)


def check_methods(c, role):
    """With gRPC for Python, as anybody's own tool would."""
    pem = c.tls.identity("n1", role).read_bytes()
    credentials = grpc.ssl_channel_credentials((c.tls.ca / "ca.crt").read_bytes(), pem, pem)
    with grpc.secure_channel(c.grpc["n1"], credentials, [("grpc.enable_http_proxy", 0)]) as channel:
        for method, least in METHODS.items():
            code = channel.unary_unary(method).future(b"\xff", timeout=SOON_S, wait_for_ready=True).code()
            is_allowed = ROLES.index(role) >= ROLES.index(least)
            equal(code != grpc.StatusCode.PERMISSION_DENIED, is_allowed, f"{role} calls {method} ({code})")


def client_hello(c):
    out = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context(c).wrap_bio(ssl.MemoryBIO(), out, server_hostname="127.0.0.1").do_handshake()
    return out.read()


def send_garbage(c, port, count, rng):
    """One after the other: each gives the node a moment to close it."""
    hello = client_hello(c)
    for i in range(count):
        noise = rng.randbytes(rng.randrange(1, 2000))
        with socket.create_connection(("127.0.0.1", port), SOON_S) as s:
            s.sendall((b"", noise, hello[:5] + noise, hello[:rng.randrange(len(hello))], hello, hello + noise)[i % 6])
            with contextlib.suppress(OSError):  # it may be closed already
                s.shutdown(socket.SHUT_WR)
            s.settimeout(0.05)
            with contextlib.suppress(ConnectionError, TimeoutError):
                while s.recv(65536):
                    pass


def garbage(options):
    rng = random.Random(options.seed)
    with Cluster(options, "garbage", tls=True) as c:
        node = c.tls.whole()["leader"]
        serves(c)

        def descriptors():
            return len(os.listdir(f"/proc/{c.process[node].pid}/fd"))

        for name in options.ports:
            port = grpc_port(c, node) + PORTS.index(name)
            memory, had = c.memory(node)[0], descriptors()
            send_garbage(c, port, options.connections, rng)
            growth = c.memory(node)[0] - memory
            say(f"{options.connections} connections to the leader's {name} port: its memory has grown by {growth // 1024} KiB")
            check(growth < GROWTH_MAX, "that is too much")
            until("the descriptors are back", SOON_S, lambda: descriptors() <= had + 8)  # members may have dialled meanwhile
            serves(c)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", grpc_port(c, node) + 2, timeout=SOON_S)) as web:
            web.request("GET", "/status")
            equal(web.getresponse().status, 200, "the answer over HTTP")
        c.tls.whole()


if __name__ == "__main__":
    p = testing.parser(__doc__)
    p.add_argument("--connections", type=int, default=20000, help="of garbage, to each port")
    p.add_argument("--ports", nargs="+", choices=PORTS, default=PORTS)
    testing.main([certificates, garbage], testing.parse(p))
