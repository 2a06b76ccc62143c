#!/usr/bin/env python3
"""A proxy closes the clients of a vanished host after about a minute. It keeps clients through a short
outage, whenever that begins, and live clients that do not read."""

import itertools
import ssl
import subprocess
import time

from cbtest import lab
from cbtest.beanstalk import Client
from cbtest.ports import free_address
from cbtest.service import services
from cbtest.testing import equal, say, until

PLAIN, SECURE, MIGRATING = (f"{lab.SUBNET}1:{port}" for port in (11300, 11310, 11320))
LARGE = bytes(4 << 20)  # more than the buffers of both kernels
OUTAGE_S = 25
CLOSED_S = 80  # the promise is 75 s; the rest is for a loaded host
# The time for which a worker has waited when the outage begins. The first is just before a keepalive probe.
IDLE_S = 49.5, 5, 0.5
# When a job is sent to it, in seconds after that. A "full" worker has had a large one for long, and does not read.
SENT_S = {"gone": ("never", "full", 0, 30, 54, 63), "dropped": ("never", "full", 0, 12, 24),
          "unplugged": ("never", 0, 12), "live": ("full",)}
DROP = "nft 'add table inet outage; add chain inet outage in { type filter hook input priority 0; policy drop; }'"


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


class Worker:
    """Holds one job, which becomes ready when the proxy closes the connection."""

    def __init__(self, producer, client, host, kind, idle_s, sent_s):
        self.client, self.host, self.kind, self.idle_s, self.sent_s = client, host, kind, idle_s, sent_s
        self.tube, self.second = f"{host}-{kind}-{idle_s}-{sent_s}", None
        self.first = self.put(producer, b"first")
        client.watch_only([self.tube])
        client.reserve(10)

    def put(self, producer, body):
        producer.use(self.tube)
        return producer.put(body, ttr=3600)


def connect_workers(net, proxy):
    tls, workers = listen_everywhere(proxy), []
    hosts, producer = {name: net.host(11 + i) for i, name in enumerate(SENT_S)}, Client(PLAIN, 120)
    for kind, address in dict(restored=PLAIN, plain=PLAIN, stalled=PLAIN, tls=SECURE, relayed=MIGRATING).items():
        for host, idle_s in itertools.product(hosts, IDLE_S):
            for sent_s in SENT_S[host]:
                if (sent_s == "full" and idle_s != IDLE_S[0]) or (kind == "stalled" and sent_s != "never"):
                    continue
                with hosts[host].network():
                    client = Client(address, 120)
                if kind == "tls":
                    client.sock = tls.wrap_socket(client.sock, server_hostname="queue")
                workers.append(Worker(producer, client, host, kind, idle_s, sent_s))
        if kind == "restored":
            proxy.restart()
    return hosts, producer, workers


def only_vanished_clients_are_closed(net):
    with services(net) as (_, proxy):
        hosts, producer, workers = connect_workers(net, proxy)
        began, closed_s = time.monotonic() + IDLE_S[0], {}

        def wait(idle_s):
            for w in (w for w in workers if w.idle_s == idle_s):
                # The proxy stops reading from a client that has too many commands pending.
                w.client.send(b"reserve\r\n" + b"list-tube-used\r\n" * (3000 if w.kind == "stalled" else 0))

        def send(sent_s, body=b"second"):
            for w in (w for w in workers if w.sent_s == sent_s and w.tube not in closed_s):
                w.second = w.put(producer, body)

        def fill_windows():
            send("full", LARGE)
            until("zero windows", 40, lambda: subprocess.check_output(["ss", "-tno"], text=True).count("persist") ==
                  sum(w.sent_s == "full" for w in workers))

        def cut():
            hosts["dropped"].shell(DROP)  # without ICMP errors, which would undo the retransmissions' backoff
            hosts["unplugged"].cut()
            hosts["gone"].cut()

        def mend():
            hosts["dropped"].shell("nft delete table inet outage")
            hosts["unplugged"].mend()

        def note_closed():
            for w in (w for w in workers if w.tube not in closed_s):
                if producer.stats_job(w.first)["state"] != "reserved":
                    closed_s[w.tube] = time.monotonic() - began

        steps = [(-s, wait, s) for s in IDLE_S] + [(-IDLE_S[0], fill_windows), (0, cut), (OUTAGE_S, mend)]
        steps += [(s, send, s) for s in set(itertools.chain(*SENT_S.values())) - {"never", "full"}]
        steps += [(s, note_closed) for s in range(50, CLOSED_S + 1)]
        for at_s, step, *arguments in sorted(steps, key=lambda step: step[0]):
            time.sleep(max(0, began + at_s - time.monotonic()))  # the step is due at this time
            step(*arguments)

        gone = {w.tube for w in workers if w.host == "gone"}
        equal(sorted(closed_s.keys() - gone), [], "live workers that were closed")
        equal(sorted(gone - closed_s.keys()), [], "vanished workers that are still connected")
        times = closed_s.values()
        say(f"{len(gone)} of {len(workers)} workers were closed, after {min(times):.0f} to {max(times):.0f} s")
        send("never")
        for w in workers:
            if w.host != "gone":
                equal(w.client.job_reply("RESERVED", ())[0], w.second, f"the job of {w.tube}")
                if w.kind != "stalled":
                    w.client.delete(w.second)
            elif w.sent_s == 0 and w.kind != "relayed":
                equal(int(producer.stats_job(w.second)["reserves"]), 0, f"attempts of the undelivered job in {w.tube}")


lab.main([only_vanished_clients_are_closed])
