#!/usr/bin/env python3
"""TLS on the proxy's beanstalkd port: with and without client certificates, through reloads and restarts."""
# runs: docs/operations/tls.md#revoke-an-applications-certificate

import http.client
import random
import signal
import ssl
import subprocess

from cbtest import manual, testing
from cbtest.beanstalk import Client, Closed
from cbtest.ports import free_address
from cbtest.service import PATIENCE_S, services
from cbtest.testing import check, equal, until


def certificate(folder, name, issuer=None):
    """The files of a certificate, self-signed unless it has an issuer, and of its key."""
    cert, key = folder / f"{name}.crt", folder / f"{name}.key"
    signer = ["-CA", issuer[0], "-CAkey", issuer[1]] if issuer else []
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
                    "-subj", f"/CN={name}", "-addext", "subjectAltName=DNS:queue", "-out", cert, "-keyout", key,
                    *signer], check=True, capture_output=True)
    return cert, key


def add_tls(proxy, address=None, **settings):
    proxy.cert, key = certificate(proxy.dir, "server")
    proxy.tls_address = address or free_address()
    proxy.configure(listen_tls=proxy.tls_address, client_tls_cert=proxy.cert, client_tls_key=key, **settings)
    proxy.restart()


def connect(proxy, own=None, version=ssl.TLSVersion.TLSv1_3, client=None):
    context = ssl.create_default_context(cafile=proxy.cert)
    context.maximum_version = version
    if own:
        context.load_cert_chain(*own)
    client = client or Client(proxy.tls_address)
    client.sock = context.wrap_socket(client.sock, server_hostname="queue", suppress_ragged_eofs=False)
    return client


def jobs_go_through(options):
    with services(options) as (_, proxy):
        add_tls(proxy, max_job_size=4 << 20)
        body = random.Random(options.seed).randbytes(4 << 20)
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            client = connect(proxy, version=version)
            job = client.put(body)
            client.send(b"peek %d\r\n" % job * 3 + b"quit\r\n")
            for _ in range(3):
                check(client.job_reply("FOUND", ()) == (job, body), "another body")
            equal(client.sock.recv(1), b"", "after quit")
        proxy.end(signal.SIGTERM)


def jobs_read_from_a_backlog_count(options):
    """A unix socket holds few of the jobs, so the proxy has written only a part of its backlog at the close."""
    with services(options) as (_, proxy):
        secure, plain = f"unix:{proxy.dir}/secure", f"unix:{proxy.dir}/plain"
        add_tls(proxy, secure, listen=plain)
        for kind, worker in (("plain", Client(plain)), ("tls", connect(proxy))):
            with Client(plain) as producer, worker:
                producer.use(kind)
                jobs = [producer.put(b"x" * 10000) for _ in range(100)]
                worker.watch_only([kind])
                worker.send(b"reserve\r\n" * len(jobs))
                while len(worker.buffer) < 410000:  # one large read could take the whole backlog
                    check(data := worker.sock.recv(4096), "the proxy has closed the connection")
                    worker.buffer += data
                read = [worker.job_reply("RESERVED", ())[0] for _ in range(40)]
                worker.close()
                until("the close", PATIENCE_S, lambda k=kind: not producer.stats_tube(k)["current-jobs-reserved"])
                equal([producer.stats_job(job)["reserves"] for job in read], [1] * len(read), f"{kind}: reserves")


def only_with_a_certificate(options):
    with services(options) as (_, proxy):
        known, stranger = certificate(proxy.dir, "known"), certificate(proxy.dir, "stranger")
        add_tls(proxy, client_tls_ca=known[0])
        for client in (Client(proxy.tls_address), connect(proxy), connect(proxy, stranger)):
            try:
                check(False, f"it has put job {client.put(b'no')}")
            except Closed:
                pass
        until("three refusals", PATIENCE_S, lambda: proxy.log.read_text().count("tls.refused") == 3)
        stats = connect(proxy, known).stats()
        equal([stats["total-jobs"], stats["total-connections"]], [0, 1], "what the cluster has seen")
        proxy.end(signal.SIGTERM)


def an_issuing_ca_without_its_root(options):
    with services(options) as (_, proxy):
        root = certificate(proxy.dir, "root")
        ours, sibling = (certificate(proxy.dir, name, root) for name in ("ours", "sibling"))
        known, unknown = certificate(proxy.dir, "known", ours), certificate(proxy.dir, "unknown", sibling)
        unknown[0].write_text("".join(files[0].read_text() for files in (unknown, sibling, root)))
        add_tls(proxy, client_tls_ca=ours[0])
        connect(proxy, known).put(b"accepted")
        check(connect(proxy, unknown).is_closed(), "a client of a sibling CA is accepted")
        check("not signed by a CA" in proxy.log.read_text(), "the log lacks the reason")


def an_expiry_and_a_renewal_without_a_signal(options):
    with services(options) as (_, proxy):
        def readiness():
            connection = http.client.HTTPConnection(address, timeout=PATIENCE_S)
            connection.request("GET", "/readyz")
            return connection.getresponse().read().decode()

        address, (ca, key) = free_address(), certificate(proxy.dir, "ca")
        subprocess.run(["openssl", "x509", "-in", ca, "-key", key, "-days", "0", "-out", proxy.dir / "expired"],
                       check=True)
        link = proxy.dir / "link"
        link.symlink_to("expired")
        add_tls(proxy, client_tls_ca=link, http=address)
        until("the expiry is reported", PATIENCE_S, lambda: "expired" in readiness())
        link.unlink()
        link.symlink_to(ca.name)
        until("the proxy is ready", PATIENCE_S, lambda: readiness() == "ok\n")
        connect(proxy, (ca, key)).put(b"accepted")


def a_new_certificate(options):
    with services(options) as (_, proxy):
        add_tls(proxy)
        early = connect(proxy)
        _, key = certificate(proxy.dir, "server")
        proxy.reload()
        connect(proxy).put(b"trusts only the new one")
        key.write_text("damaged")
        equal(proxy.check_config().returncode, 2, "--check-config with a damaged key")
        proxy.reload("config.refused")
        connect(proxy).put(b"it stays")
        early.put(b"still connected")


def a_revoked_certificate_and_a_removed_ca(options):
    with services(options) as (_, proxy):
        ca, other = certificate(proxy.dir, "ca"), certificate(proxy.dir, "other")
        shop, blog = (certificate(proxy.dir, name, ca) for name in ("shop", "blog"))
        (trusted := proxy.dir / "trusted").write_text(ca[0].read_text() + other[0].read_text())
        add_tls(proxy, client_tls_ca=trusted)
        revoked, removed, kept = (connect(proxy, own) for own in (shop, other, blog))
        job = removed.put(b"job", ttr=3600)
        revoked.reserve(PATIENCE_S)
        (proxy.dir / "index").touch()
        (proxy.dir / "ca.cnf").write_text("[ca]\ndefault_ca=c\n[c]\ndatabase=index\ncertificate=ca.crt\n"
                                          "private_key=ca.key\ndefault_md=sha256\ndefault_crl_days=9\n")
        subprocess.run(["sh", "-ec", manual.block("docs/operations/tls.md#revoke-an-applications-certificate").text],
                       cwd=proxy.dir, check=True, capture_output=True)
        (proxy.dir / "clients.pem").replace(trusted)
        proxy.reload()
        for client in revoked, removed, connect(proxy, shop):
            check(client.is_closed(), "a client is still served")
        equal(kept.reserve(PATIENCE_S)[0], job, "the job of the revoked worker")
        proxy.end(signal.SIGTERM)
        manual.check_all_run()


def a_restart_drains(options):
    with services(options) as (_, proxy):
        add_tls(proxy, drain_timeout="10m")
        plain, idle, worker = Client(proxy.address), connect(proxy), connect(proxy)
        job = idle.put(b"job")
        worker.reserve()
        waiter = connect(proxy)
        waiter.send(b"reserve\r\n")
        until("the worker waits", PATIENCE_S, lambda: plain.stats()["current-waiting"] == 1)
        proxy.tell(signal.SIGUSR2, "proxy.stops")
        check(waiter.is_closed(), "a waiting worker stays")
        waiter = connect(proxy)
        waiter.send(b"reserve\r\n")
        idle.put(b"from a connected producer")
        connect(proxy).put(b"from a new producer")
        plain.use("meanwhile")
        worker.delete(job)
        proxy.wait()
        check(idle.is_closed(), "an idle client stays")
        check(waiter.is_closed(), "a worker got a job during the restart")
        newcomer = Client(proxy.tls_address)
        proxy.start()
        plain.ask("list-tube-used", "USING meanwhile")
        connect(proxy, client=newcomer).put(b"was not refused")


testing.main([jobs_go_through, jobs_read_from_a_backlog_count, only_with_a_certificate, an_issuing_ca_without_its_root,
              an_expiry_and_a_renewal_without_a_signal, a_new_certificate, a_revoked_certificate_and_a_removed_ca,
              a_restart_drains])
