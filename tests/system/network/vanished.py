#!/usr/bin/env python3
"""A proxy closes the clients of a vanished host after about a minute, and keeps live clients that do not read."""

import ssl
import subprocess
import time

from cbtest import lab
from cbtest.beanstalk import Client
from cbtest.ports import free_address
from cbtest.service import services
from cbtest.testing import check, equal, say, until

PLAIN, SECURE, MIGRATING = (f"{lab.SUBNET}1:{port}" for port in (11300, 11310, 11320))
LARGE = bytes(4 << 20)  # more than the buffers of both kernels


def listen_everywhere(proxy):
    c, pem, old = proxy.cluster, proxy.dir / "server.pem", free_address()
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-noenc", "-subj", "/CN=queue", "-keyout", pem,
                    "-out", pem], check=True, capture_output=True)
    proxy.configure(listen=PLAIN, listen_tls=SECURE, client_tls_cert=pem, max_job_size=len(LARGE))
    proxy.restart()
    c.beanstalkd("old", address=old)
    c.tool("migrate", "start", old, c.via_nodes)
    c.add_proxy("p2", "--migrate-from", old)
    c.proxies["p2"] = MIGRATING
    c.start("p2")
    return ssl.create_default_context(cafile=pem)


def only_vanished_clients_are_closed(net):
    hosts, workers, jobs = {"gone": net.host(11), "live": net.host(12), "back": net.host(13)}, {}, {}
    with services(net) as (_, proxy):
        tls = listen_everywhere(proxy)
        for kind, address in ("restored", PLAIN), ("plain", PLAIN), ("tls", SECURE), ("relayed", MIGRATING):
            for host, window in ("gone", "open"), ("gone", "full"), ("live", "full"), ("back", "open"):
                with hosts[host].network():
                    worker = workers[tube := f"{host}-{kind}-{window}"] = Client(address, 120)
                if kind == "tls":
                    worker.sock = tls.wrap_socket(worker.sock, server_hostname="queue")
                worker.watch_only([tube])
                worker.send(b"reserve\r\n")
            if kind == "restored":
                proxy.restart()
        producer = Client(PLAIN)

        def reserved():
            return {tube for tube, job in jobs.items() if producer.stats_job(job)["state"] == "reserved"}

        def send(window, body):
            for tube in (tube for tube in workers if tube.endswith(window)):
                producer.use(tube)
                jobs[tube] = producer.put(body, ttr=3600)
            until("the jobs are reserved", 30, lambda: reserved() == set(jobs))

        send("full", LARGE)
        until("zero windows", 30, lambda: subprocess.check_output(["ss", "-tno"], text=True).count("persist") == 8)
        hosts["gone"].cut()
        hosts["back"].cut()
        began = time.monotonic()
        send("open", b"small")
        time.sleep(10)  # the length of the outage
        hosts["back"].mend()
        equal(reserved(), set(jobs), "reserved jobs after a short outage")

        kept = {tube for tube in jobs if not tube.startswith("gone")}
        until("the vanished workers lose their jobs", 90, lambda: reserved() <= kept, every=1)
        say(f"the last job was ready after {time.monotonic() - began:.0f} s")
        time.sleep(10)  # the live clients have now read nothing for longer than the limit
        for tube in kept:
            check(workers[tube].job_reply("RESERVED", ())[0] == jobs[tube], f"{tube} has another job")
            workers[tube].delete(jobs[tube])
        for tube in "gone-plain-open", "gone-restored-open", "gone-tls-open":
            equal(int(producer.stats_job(jobs[tube])["reserves"]), 0, f"attempts of the undelivered job in {tube}")


lab.main([only_vanished_clients_are_closed])
