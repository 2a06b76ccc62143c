#!/usr/bin/env python3
"""A reload opens, changes and closes namespaces' listeners, completely or not at all, and keeps all other clients."""

import fcntl
import signal
import socket
import ssl

from cbtest import serve, testing
from cbtest.beanstalk import Client, Closed, parse_address
from cbtest.ports import free_address
from cbtest.service import PATIENCE_S, STORE_FROM_FD, services
from cbtest.testing import check, equal, until
from listeners import certificate, tube_of_put


def is_open(address):
    try:
        Client(address).close()
    except Closed:
        return False
    return True


def worker_with_job(client):
    client.put(b"job", ttr=3600)
    return client, client.reserve(PATIENCE_S)[0]


def listeners_open_change_and_survive_a_restart(options):
    with services(options) as (_, proxy):
        shop, blog, operator = free_address(), f"unix:{proxy.dir}/blog", Client(proxy.address)
        proxy.reload(namespace=[f"shop={shop}", f"blog={blog},may=read"])
        clients = [Client(shop), Client(blog), operator]
        equal([tube_of_put(c, proxy.address) for c in clients], ["shop/default", "forbidden", "default"], "the puts")
        proxy.reload(namespace=[f"blog={blog},may=put,max-clients=1", f"shop={shop},may=read"])
        for _ in range(2):
            equal([tube_of_put(c, proxy.address) for c in clients], ["forbidden", "blog/default", "default"], "changed")
            check(Client(blog).is_closed(), "an open connection does not count for the new max-clients")
            proxy.end()
            queued = Client(shop)
            proxy.start()
            equal(queued.list_tube_used(), "default", "a client that connected between two processes")
        proxy.reload(namespace=f"mail={shop}")
        check(clients[0].is_closed() and clients[1].is_closed(), "a client has outlived its namespace's listener")
        equal([tube_of_put(Client(shop), proxy.address), is_open(blog)], ["mail/default", False], "the listeners")
        proxy.end(signal.SIGTERM)
        until("the store is empty", PATIENCE_S, lambda: not proxy.store)


def workers_finish_their_jobs(options):
    with services(options) as (_, proxy):
        shop, operator = free_address(), Client(proxy.address)
        for after in [], f"shop={shop},may=put":
            proxy.reload(namespace=f"shop={shop}", drain_timeout="10m")
            (worker, job), waiter = worker_with_job(Client(shop)), Client(shop)
            waiter.send(b"reserve\r\n")
            until("the worker waits", PATIENCE_S, lambda: operator.stats()["current-waiting"] == 1)
            proxy.reload(namespace=after)
            equal(is_open(shop), bool(after), "the listener")
            check(waiter.is_closed(), "a waiting worker stays")
            step = worker.put(b"the next step")
            worker.ask("reserve", "TIMED_OUT")
            worker.delete(job)
            check(worker.is_closed(), "a worker stays after its job")
            operator.delete(step)

        proxy.reload(namespace=f"shop={shop}")
        worker, job = worker_with_job(Client(shop))
        proxy.reload(namespace=[])
        proxy.tell(signal.SIGUSR2, "proxy.stops")
        worker.delete(job)
        proxy.wait()
        proxy.start()

        proxy.reload(namespace=f"shop={shop}")
        worker, job = worker_with_job(Client(shop))
        proxy.reload(namespace=[], drain_timeout="1ms")
        check(worker.is_closed(), "a worker stays beyond the timeout")
        until("its job is ready", PATIENCE_S, lambda: operator.stats_job(job)["state"] == "ready")


def a_refused_reload_changes_nothing(options):
    with services(options) as (_, proxy), socket.create_server(parse_address(taken := free_address())):
        shop, new, path = free_address(), free_address(), proxy.dir / "new"
        proxy.reload(namespace=f"shop={shop}")
        client, cert = Client(shop), certificate(proxy.dir, "server", "DNS:queue")
        for last, tls in [(taken, []), ("nonsense", []), ("fd:namespace-blog", []), (f"{free_address()},tls", cert)]:
            proxy.reload("config.refused", namespace=[f"a={new}", f"b=unix:{path}", f"c={last}"], max_job_size=0,
                         client_tls_cert=tls, client_tls_ca=tls and proxy.dir / "missing")
            equal([tube_of_put(client, proxy.address), is_open(shop), is_open(new), path.exists()],
                  ["shop/default", True, False, False], f"after {last}")


def without_an_ordinary_listener(options):
    with services(options) as (_, proxy):
        ready, lines = proxy.dir / "ready", ["shop=127.0.0.1:0", "blog=127.0.0.1:0"]
        proxy.configure(listen=[], port=0, namespace=lines, ready_file=ready)
        proxy.restart()
        blog = ready.read_text().split()[1]
        worker, job = worker_with_job(Client(blog))
        proxy.reload("config.refused", namespace=[])
        proxy.reload(namespace=lines[1] + ",may=work")
        equal(ready.read_text().split(), [blog], "the listeners")
        for _ in range(2):  # the first listener, which was part of the proxy's name, is gone
            proxy.restart()
            worker.touch(job)


def inherited_sockets(options):
    with services(options) as (_, proxy):
        def start(*names, **settings):
            proxy.end(signal.SIGTERM)
            until("the store is empty", PATIENCE_S, lambda: not any(n.startswith("stored") for n, _ in proxy.store))
            proxy.store[:] = zip(names, fds)
            proxy.configure(listen=[], **settings)
            proxy.start()

        ordinary, shop, fds = free_address(), free_address(), []
        for address in ordinary, shop:
            with socket.create_server(parse_address(address)) as listener:
                fds.append(fcntl.fcntl(listener, fcntl.F_DUPFD_CLOEXEC, STORE_FROM_FD))
        start("proxy.socket")
        proxy.reload("config.refused", namespace=f"blog={free_address()}")

        start("all-namespaces", namespace=[])
        (client := Client(ordinary)).stats()
        proxy.reload(namespace=f"blog={free_address()}")
        proxy.restart()
        equal(tube_of_put(client, ordinary), "default", "an ordinary client after the first namespace")

        start("all-namespaces", "namespace-shop", namespace="shop=fd:namespace-shop,may=read")
        (client := Client(shop)).stats()
        proxy.reload(namespace="shop=fd:namespace-shop")
        proxy.restart()
        equal(tube_of_put(client, ordinary), "shop/default", "a put with the new permission")
        proxy.reload(namespace=[])
        check(client.is_closed(), "a client has outlived its listener")


def tls_listeners(options):
    with services(options) as (_, proxy):
        def connect(uri):
            context, client = ssl.create_default_context(cafile=ca), Client(at)
            context.load_cert_chain(certificate(proxy.dir, "client", f"URI:coolbeans-namespace:{uri}", "-CA", ca))
            client.sock = context.wrap_socket(client.sock, server_hostname="queue")
            client.list_tube_used()
            return client

        at, ca = free_address(), certificate(proxy.dir, "ca", "DNS:queue")
        proxy.reload(namespace=f"shop={at}")
        (plain := Client(at)).stats()
        proxy.reload(namespace=f"*={at},tls,may=read", client_tls_cert=ca, client_tls_ca=ca, drain_timeout="10m")
        check(plain.is_closed(), "a client without TLS stays")
        clients = [connect(uri) for uri in ("shop", "shop?may=read", "blog")]
        proxy.reload(namespace=f"shop={at},tls")
        equal([tube_of_put(c, proxy.address) for c in clients], ["shop/default", "forbidden", "closed"], "the puts")
        job = clients[0].reserve(PATIENCE_S)[0]
        proxy.reload(namespace=[], client_tls_cert=[], client_tls_ca=[])
        clients[0].delete(job)
        check(clients[0].is_closed(), "a worker stays after its job")
        proxy.reload()
        proxy.end(signal.SIGTERM)


def under_serve(options):
    with serve.rig(options, "serve") as c:
        shop, ordinary = free_address(), serve.start(c, "serve", "-b", c.dir / "data", "-l", "127.0.0.1", "-p", 0)
        worker, job = worker_with_job(Client(ordinary))
        (c.dir / "data/coolbeans/proxy.conf").write_text(f"namespace = shop={shop}\n")
        c.process["serve"].send_signal(signal.SIGHUP)
        until("the listener opens", PATIENCE_S, lambda: is_open(shop))
        equal(tube_of_put(Client(shop), ordinary), "shop/default", "the put")
        worker.delete(job)


if __name__ == "__main__":
    testing.main([listeners_open_change_and_survive_a_restart, workers_finish_their_jobs,
                  a_refused_reload_changes_nothing, without_an_ordinary_listener, inherited_sockets, tls_listeners,
                  under_serve])
