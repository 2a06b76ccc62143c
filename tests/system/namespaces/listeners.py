#!/usr/bin/env python3
"""Each way to configure a namespace's listener confines its clients, and a mistake opens nothing."""

import fcntl
import signal
import socket
import ssl
import subprocess
from http.client import HTTPConnection

from cbtest import serve, testing
from cbtest.beanstalk import Client, Closed, Unexpected, parse_address
from cbtest.ports import free_address
from cbtest.service import STORE_FROM_FD, services
from cbtest.testing import Failure, check, equal, until


def tube_of_put(client, ordinary):
    """Returns the full name of the tube that the client puts into, or why it cannot."""
    try:
        job = client.put(b"x")
    except Closed:
        return "closed"
    except Unexpected:
        return "forbidden"
    with Client(ordinary) as operator:
        return operator.stats_job(job)["tube"]


def bad_options(options):
    at = "127.0.0.1:1"
    for args in ["shop", f"={at}", f"a/b={at}", f"{'n' * 64}={at}", "shop=127.0.0.1", "shop=fd:shop", f"*={at}",
                 *(f"shop={at},{setting}" for setting in
                   ("", "may=", "may=put+", "may=all", "may=put,work", "may=put,may=read", "max-clients=0", "tls")),
                 f"*={at},tls --client-tls-cert x", f"shop={at} --namespace blog={at}", f"shop={at} -l {at}",
                 f"shop={at} --migrate-from 127.0.0.1:2",
                 " --namespace ".join(f"n=127.0.0.1:{i + 1}" for i in range(17))]:
        done = subprocess.run([options.bin / "coolbeans-proxy", "--check-config", "--nodes", at, "--namespace",
                               *args.split()], capture_output=True, text=True, check=False)
        check(done.returncode == 2 and "--namespace" in done.stderr, f"{args}: exit {done.returncode}: {done.stderr}")


def no_ordinary_listener_by_default(options):
    with services(options) as (_, proxy):
        address, ready = f"unix:{proxy.dir}/shop", proxy.dir / "ready"
        proxy.configure(listen=[], port=0, namespace=f"shop={address}", ready_file=ready)
        proxy.restart()
        equal(ready.read_text().split(), [address], "the listeners")
        equal(Client(address).list_tubes(), ["default"], "the tubes")


def a_changed_listener_closes_its_clients(options):
    with services(options) as (_, proxy):
        at, client = free_address(), None
        for listen, namespace, old, new in [
                ([at], [], None, "default"),
                ([], f"shop={at}", "closed", "shop/default"),
                ([], f"shop={at},max-clients=9", "shop/default", "shop/default"),
                ([], f"blog={at}", "closed", "blog/default"),
                ([], f"blog={at},may=read", "closed", "forbidden"),
                ([], f"blog={at},may=read", "forbidden", "forbidden"),
                ([at], [], "closed", "default")]:
            proxy.configure(listen=[proxy.address, *listen], namespace=namespace)
            proxy.restart()
            equal(client and tube_of_put(client, proxy.address), old, f"an old client at {namespace}")
            equal(tube_of_put(client := Client(at), proxy.address), new, f"a new client at {namespace}")


def limits(options):
    with services(options) as (_, proxy):
        shop, blog = free_address(), free_address()
        proxy.configure(namespace=[f"shop={shop},max-clients=2", f"blog={blog},max-clients=2,put-rate=1"])
        proxy.restart()
        clients = [Client(address) for address in (shop, shop, shop, blog)]
        equal([tube_of_put(client, proxy.address) for client in clients],
              ["shop/default", "shop/default", "closed", "blog/default"], "the puts")
        proxy.restart()
        check(Client(shop).is_closed(), "clients that were handed over do not count")
        clients[3].reserve(0)
        replies = [words[0] for words, _ in clients[3].pipelined([b"put 0 0 9 0\r\n"] * 20)]
        equal(replies, ["INSERTED"] * 20, "a worker's puts")
        replies = [words[0] for words, _ in Client(blog).pipelined([b"put 0 0 9 0\r\n"] * 50)]
        equal(replies[:10], ["INSERTED"] * 10, "a producer's burst beside the worker")
        check("OUT_OF_MEMORY" in replies, "puts beyond the rate were accepted")
        until("the refusal is logged", 30, lambda: "namespace.put_refused" in proxy.log.read_text())
        equal(tube_of_put(clients[3], proxy.address), "blog/default", "a worker's put beyond the rate")
        clients[0].close()
        until("there is room again", 30, lambda: tube_of_put(Client(shop), proxy.address) == "shop/default")


def a_listener_reserves_its_namespace_before_any_client(options):
    with services(options) as (_, proxy):
        proxy.configure(namespace=f"shop={free_address()}", http=(address := free_address()))
        proxy.restart()
        http = HTTPConnection(address, timeout=30)
        http.request("GET", "/metrics")
        check(b'namespace_clients{ns="shop"} 0' in http.getresponse().read(), "certificates could take its place")


def socket_activation(options):
    def activate(address):
        with socket.create_server(parse_address(address)) as listener:
            return fcntl.fcntl(listener, fcntl.F_DUPFD_CLOEXEC, STORE_FROM_FD)

    def starts(names, namespace):
        proxy.store[:] = zip(names, fds)
        proxy.configure(listen=[], namespace=namespace)
        try:
            proxy.start()
        except Failure:
            return False
        return True

    with services(options) as (_, proxy):
        proxy.end(signal.SIGTERM)
        ordinary, shop, option = free_address(), free_address(), "shop=fd:namespace-shop"
        fds = [activate(ordinary), activate(shop)]
        check(not starts(["all-namespaces", "namespace-shop"], []), "a namespace's socket became an ordinary one")
        check(not starts(["proxy.socket", "namespace-shop"], option), "an ordinary socket opened by default")
        check(not starts(["all-namespaces"], option), "a missing socket was ignored")
        check(starts(["all-namespaces", "namespace-shop"], option), proxy.log.read_text())
        clients = [Client(shop), Client(ordinary)]
        for _ in range(2):
            equal([tube_of_put(client, ordinary) for client in clients], ["shop/default", "default"], "the puts")
            proxy.restart()


def certificate(folder, name, names, *signer):
    path = folder / f"{name}.pem"
    path.write_bytes(subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-keyout", "-",
         "-subj", f"/CN={name}", "-addext", f"subjectAltName={names}", *signer],
        check=True, capture_output=True).stdout)
    return path


def certificates(options):
    uri, shop, blog = "URI:coolbeans-namespace:", "shop/default", "blog/default"
    with services(options) as (_, proxy):
        ca, ports = certificate(proxy.dir, "ca", "DNS:queue"), [free_address() for _ in range(4)]
        proxy.configure(client_tls_cert=ca, client_tls_ca=ca, listen_tls=ports[0],
                        namespace=[f"*={ports[1]},tls", f"shop={ports[2]},tls", f"*={ports[3]},tls,may=work"])
        proxy.restart()
        for names, expected in {
                "DNS:shop": ["default", "closed", shop, "closed"],
                f"{uri}shop": [shop, shop, shop, "forbidden"],
                f"DNS:shop,{uri}blog": [blog, blog, "closed", "forbidden"],
                f"{uri}shop?may=put+read": [shop, shop, shop, "closed"],
                f"{uri}shop?may=work": ["forbidden"] * 4,
                **{uri + bad: ["closed"] * 4
                   for bad in ("", "*", "shop/a", "shop?may", "n" * 64, f"shop,{uri}blog")}}.items():
            context = ssl.create_default_context(cafile=ca)
            context.load_cert_chain(certificate(proxy.dir, "client", names, "-CA", ca))
            for address, wanted in zip(ports, expected):
                with Client(address) as client:
                    client.sock = context.wrap_socket(client.sock, server_hostname="queue")
                    equal(tube_of_put(client, proxy.address), wanted, f"{names} on listener {ports.index(address)}")


def under_serve(options):
    with serve.rig(options, "serve") as c:
        shop = free_address()
        args = ["-b", c.dir / "data", "-p", 0, f"--proxy-options=--namespace shop={shop}"]
        c.tool("serve", *args, code=2)
        ordinary = serve.start(c, "serve", *args, "-l", f"unix:{c.dir}/all")
        equal(tube_of_put(Client(shop), ordinary), "shop/default", "the put")


if __name__ == "__main__":
    testing.main([bad_options, no_ordinary_listener_by_default, a_changed_listener_closes_its_clients, limits,
                  a_listener_reserves_its_namespace_before_any_client, socket_activation, certificates, under_serve])
