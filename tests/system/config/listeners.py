#!/usr/bin/env python3
"""A proxy listens on IPv4, IPv6 and a unix socket at once, carries jobs up to the largest -z, skips larger ones,
and takes beanstalkd's durability options with a warning."""

import contextlib
import os
import pathlib
import random
import socket

from cbtest import testing
from cbtest.beanstalk import Client, Refused
from cbtest.cluster import Cluster
from cbtest.ports import free_port
from cbtest.service import services
from cbtest.testing import check, equal, until

LARGEST = 4 << 20


def cycle(client, body):
    """The reply to the put; the job is reserved, compared and deleted."""
    try:
        job = client.put(body)
    except Refused as refusal:
        return refusal.word
    check(client.reserve_job(job) == (job, body), f"the body of {len(body)} bytes came back changed")
    client.delete(job)
    return "INSERTED"


def sizes(address, rng):
    with Client(address) as client:
        for size in (0, 1, 65535, 65536, LARGEST):
            equal(cycle(client, rng.randbytes(size)), "INSERTED", f"put of {size} bytes at {address}")
        equal(cycle(client, bytes(LARGEST + 1)), "JOB_TOO_BIG", f"put of too many bytes at {address}")
        equal(cycle(client, b"next"), "INSERTED", "the put after it")


def listeners(options):
    rng = random.Random(options.seed)
    with Cluster(options, "listeners", proxies=0) as c:
        port, ready = free_port(), c.dir / "extra.ready"
        unix = f"unix:{c.dir}/extra.sock"
        c.spawn("extra", "coolbeans-proxy", c.via_nodes, "--ready-file", ready, "-z", LARGEST,
                "-l", unix, "-l", "127.0.0.1", "-l", "[::1]", "-p", port)
        until("the proxy listens", 20, ready.exists)
        addresses = ready.read_text().split()
        equal(addresses, [unix, f"127.0.0.1:{port}", f"[::1]:{port}"], "the ready file")
        for address in addresses:
            sizes(address, rng)
        c.stop("extra")


def durability_options(options):
    words = "-b", "/nowhere", "-f", 50, "-s", 1000000, "-z", 2 * LARGEST
    with Cluster(options, "options", nodes=1, proxy_args=words) as c:
        log = c.log("p1")
        check("the nodes store the jobs" in log, f"no warning about -b in: {log}")
        check(f"max={LARGEST}" in log, f"no warning about -z in: {log}")
        c.stop("p1")


def sockets_of_the_service_manager(options):
    """As sd_listen_fds(3) says: from descriptor 3 on."""
    ports = [free_port(), free_port()]
    with Cluster(options, "handed", nodes=1) as c, socket.create_server(("127.0.0.1", ports[0])) as a, \
            socket.create_server(("127.0.0.1", ports[1])) as b:
        script = f'exec 3<&{a.fileno()} 4<&{b.fileno()}; LISTEN_FDS=2 LISTEN_PID=$$ exec "$@"'
        c.prefix["handed"] = ["bash", "-c", script, "bash"]
        c.spawn("handed", "coolbeans-proxy", c.via_nodes, pass_fds=[a.fileno(), b.fileno()])
        for port in ports:
            with Client(f"127.0.0.1:{port}") as client:
                equal(cycle(client, b"x"), "INSERTED", f"a put at the port {port}")
        c.stop("handed")


def the_default_listener_survives_a_restart(options):
    """`listen = 127.0.0.1` must not inherit its socket on ::1."""
    with services(options) as (_, proxy):
        port, ready = free_port(), proxy.dir / "ready"
        addresses = [f"127.0.0.1:{port}", f"[::1]:{port}"]
        proxy.configure(listen=[], port=port, ready_file=ready)
        proxy.restart()
        clients = [Client(address) for address in addresses]
        jobs = [client.reserve_job(client.put(b"job"))[0] for client in clients]
        proxy.restart()
        for client, job in zip(clients, jobs):
            client.touch(job)
        for listen, wanted in ("127.0.0.1", addresses[:1]), ([], addresses):
            proxy.configure(listen=listen)
            proxy.restart()
            equal(ready.read_text().split(), wanted, "the listeners")


def count_rings(pid):
    count = 0
    for fd in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            count += "io_uring" in os.readlink(fd)
    return count


def without_io_uring(options):
    """libuv may have rings of its own, and the kernel may refuse all."""
    with Cluster(options, "no-io-uring", nodes=1, proxies=2, start=False) as c:
        c.args["p2"] = ["--no-io-uring"]
        c.start_all()
        with c.client(1) as client:
            equal(cycle(client, b"x"), "INSERTED", "a put")
        equal(count_rings(c.process["p2"].pid), max(count_rings(c.process["p1"].pid) - 1, 0), "rings")


if __name__ == "__main__":
    testing.main([listeners, sockets_of_the_service_manager, durability_options,
                  the_default_listener_survives_a_restart, without_io_uring])
