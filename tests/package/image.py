#!/usr/bin/env python3
"""Runs the container image's commands as a container engine would: as process 1, with a read-only root.

image.sh passes the root and the configuration of a real image. Without them, the settings come from the Dockerfile,
and the root consists of this host's /usr, the built programs and deploy/container/bin.
"""

# runs: docs/operations/containers.md#replace-a-beanstalkd-container #open-the-dashboard
# runs: README.md#run-it

import contextlib
import json
import os
import pathlib
import re
import shlex
import signal
import socket
import subprocess
import sys
import threading
import time

import yaml

from cbtest import ROOT, jobs, lab, manual, serve, testing
from cbtest.beanstalk import connect
from cbtest.dashboard import Visitor
from cbtest.testing import check, equal, say, until

sys.path.append(str(ROOT / "tests/system/jobs"))
from browser import Browser  # noqa: E402

SOURCES = ROOT / "deploy/container"
DOCKERFILE = (SOURCES / "Dockerfile").read_text()
CLEAN_ENV = ["/usr/bin/env", "-i"]
ANY_USER = "12345:54321"
# Arguments: the root, the user, pairs of a source and a target to mount, "--", the command.
RUNTIME = """set -e
    root=$1 user=$2; shift 2
    mount --bind "$root" "$root"; mount -t proc proc "$root/proc"
    while [ "$1" != -- ]; do mount --rbind "$1" "$root$2"; shift 2; done; shift
    mount -o remount,bind,ro "$root"
    exec chroot --userspec="$user" --groups= "$root" "$@"
"""


def read_dockerfile():
    """Returns the last stage's settings, in the form of an image's configuration."""
    stage = DOCKERFILE.rpartition("\nFROM ")[2]
    lines = dict(re.findall(r"(?m)^([A-Z]+) (.*)", stage))
    return {"User": lines["USER"], "Env": re.findall(r"(?m)^ENV (.*)", stage), "Volumes": [lines["VOLUME"]],
            "ExposedPorts": [lines["EXPOSE"] + "/tcp"], "Entrypoint": json.loads(lines["ENTRYPOINT"]),
            "Cmd": json.loads(lines["CMD"]),
            "Healthcheck": {"Test": ["CMD", *json.loads(lines["HEALTHCHECK"].partition(" CMD ")[2])]}}


class Engine:
    """Containers on the hosts of a lab, with named volumes."""

    def __init__(self, net, name):
        self.c, self.users = serve.rig(net, name), {}
        self.root, self.mounts = OPTIONS.root, {"/dev": "/dev", "/etc/hosts": "/etc/hosts"}
        self.config = json.loads(OPTIONS.config.read_text())["Docker"]["config"] if self.root else read_dockerfile()
        if not self.root:
            self.make_root(net)

    def make_root(self, net):
        self.root = self.c.dir / "root"
        shared = [pathlib.Path(path) for path in ("/usr", "/bin", "/lib", "/lib64", "/etc", ROOT, net.bin)]
        self.mounts = {"/dev": "/dev", **{str(path): str(path) for path in shared if path.exists()}}
        for folder in *self.mounts, "/proc":
            (self.root / folder[1:]).mkdir(parents=True, exist_ok=True)
        for flags, folders in re.findall(r"&& install -d ((?:-\w \w+ )+)([^\\]*)", DOCKERFILE):
            subprocess.run(["install", "-d", *flags.split(), *(self.root / f[1:] for f in folders.split())], check=True)
        self.config["Env"] += [f"PATH={SOURCES}/bin:{net.bin}:/usr/bin:/bin"]
        self.config["Env"] += [f"{key}={value}" for key, value in os.environ.items() if key.endswith("SAN_OPTIONS")]

    def volume(self, name, target):
        """A new volume gets the owner and the mode of its mount point."""
        path, model = self.c.dir / name, (self.root / target[1:]).stat()
        if not path.exists():
            path.mkdir()
            os.chown(path, model.st_uid, model.st_gid)
            path.chmod(model.st_mode)
        return path

    def run(self, name, host, command=None, volumes=(), user=None, environment=(), skips_entry_point=False):
        named = {**{target: f"anonymous-{name}" for target in self.config["Volumes"]},
                 **dict(reversed(volume.split(":")) for volume in volumes)}
        mounts = [*self.mounts.items(), *((self.volume(volume, target), target) for target, volume in named.items())]
        self.users[name] = user or self.config["User"]
        self.c.spawn(name, "unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", RUNTIME, "sh",
                     self.root, self.users[name], *(path for pair in mounts for path in pair), "--", *CLEAN_ENV,
                     *self.config["Env"], *environment, *([] if skips_entry_point else self.config["Entrypoint"]),
                     *(shlex.split(command) if command else self.config["Cmd"]), host=host)

    def first_process(self, name):
        return until(f"{name} runs", 30, lambda: serve.children(self.c.process[name].pid))[0]

    def exec_command(self, name, *words):
        uid, gid = self.users[name].split(":")
        enter = ["nsenter", "--target", str(self.first_process(name)), "--mount", "--net", "--pid", "--root", "--wd"]
        return [*enter, "--setuid", uid, "--setgid", gid, *CLEAN_ENV, *self.config["Env"], *words]

    def exec(self, name, *words):
        return subprocess.run(self.exec_command(name, *words), capture_output=True, check=False, timeout=120)

    def output(self, name, *words):
        done = self.exec(name, *words)
        equal(done.returncode, 0, f"the exit status of {words}, after {done.stderr}")
        return done.stdout

    def health(self, name):
        return self.exec(name, *self.config["Healthcheck"]["Test"][1:]).returncode

    def stop(self, name):
        os.kill(self.first_process(name), signal.SIGTERM)
        equal(self.c.process[name].wait(60), 0, f"the exit status of {name}")

    def kill(self, *names):
        for pid in [self.first_process(name) for name in names]:
            os.kill(pid, signal.SIGKILL)
        for name in names:
            self.c.process[name].wait(60)


def replaces_a_beanstalkd_image(net):
    engine, host = Engine(net, "single"), net.host(11)
    c, address = engine.c, f"{host.address}:11300"
    check(re.fullmatch(r"[1-9]\d*:\d+", engine.config["User"]), "the user is root, or not a number")
    equal(list(engine.config["ExposedPorts"]), ["11300/tcp"], "the exposed ports")

    ids, wanted = serve.fill_beanstalkd(c, "binlog", OPTIONS.jobs, net.seed)
    c.kill("binlog")
    compose = manual.block("docs/operations/containers.md#replace-a-beanstalkd-container").text
    service = yaml.safe_load(compose)["services"]["queue"]
    engine.run("denied", host, service["command"], service["volumes"])
    check(c.process["denied"].wait(60) == 1 and 'user: "0"' in c.log("denied"), "no advice for a volume of root")
    subprocess.run(["chown", "-R", ANY_USER, c.dir / "binlog"], check=True)
    files = serve.beanstalkd_files(c.dir / "binlog")

    def check_jobs(when, began):
        with connect(address, 120) as client:
            client.list_tubes()
            seconds = time.monotonic() - began
            jobs.same_jobs(jobs.read_jobs(client, ids), wanted, jobs.SETTINGS)
            equal(sum(int(client.stats()[f"current-jobs-{state}"]) for state in ("ready", "delayed", "buried")),
                  len(wanted), "the number of jobs")
        say(f"{when}: first reply after {seconds:.2f} s; all {len(wanted)} jobs are there")

    began = time.monotonic()
    engine.run("queue", host, service["command"], service["volumes"], ANY_USER)
    check_jobs("first start", began)
    status = pathlib.Path(f"/proc/{engine.first_process('queue')}/status").read_text()
    check(re.search(r"(?s)Name:\tcoolbeans\n.*Uid:\t12345\t.*NSpid:[^\n]*\t1\n", status), status)
    equal(engine.health("queue"), 0, "the health check")
    check(engine.exec("queue", "touch", "/var/lib/beanstalkd/file").returncode != 0, "the root is writable")
    began = time.monotonic()
    serve.kill_daemon(c, "queue", "node")
    check_jobs("node killed", began)
    engine.kill("queue")
    began = time.monotonic()
    engine.run("queue", host, "-b /var/lib/beanstalkd", ["binlog:/var/lib/beanstalkd"], ANY_USER)
    check_jobs("container killed", began)
    equal(engine.health("queue"), 0, "the health check beside another -b")
    engine.output("queue", "coolbeans", "status")
    engine.output("queue", "coolbeans", "backup", "/data/saved")
    engine.stop("queue")
    equal(len(c.lines("queue", "serve.imported")), 1, "imports")
    equal(serve.beanstalkd_files(c.dir / "binlog"), files, "beanstalkd's files")

    engine.run("new", host, None, ["anonymous-queue:/data"], ANY_USER, ["COOLBEANS_PORT=11400"])
    until("a healthy container", 60, lambda: engine.health("new") == 0)
    began = time.monotonic()
    engine.output("new", "TMPDIR=/data", "coolbeans", "restore", "/data/saved")
    address = f"{host.address}:11400"
    check_jobs("restored into the default command", began)
    engine.stop("new")
    c.end(False)
    manual.check_all_run(section="#replace-")


def other_hosts_reach_it_by_default(net):
    """Kubernetes's `command:` skips the entry point."""
    engine = Engine(net, "default")
    for number, (command, skips_entry_point, is_open) in enumerate([
            (None, False, True), ("-b /data", False, True), ("beanstalkd -p 11300", False, True),
            ("coolbeans serve", True, True), ("env -u COOLBEANS_DEFAULT_LISTEN beanstalkd -p 11300", True, True),
            ("beanstalkd -l 127.0.0.1", True, False)]):
        name, host = f"queue{number}", net.host(11 + number)
        engine.run(name, host, command, skips_entry_point=skips_entry_point)
        engine.c.wait_for_line(name, "serve.ready")
        with socket.socket() as probe:
            equal(probe.connect_ex((host.address, 11300)) == 0, is_open, f"whether '{command}' accepts another host")
        if is_open:
            with connect(f"{host.address}:11300") as client:
                equal(client.put(b"job"), 1, f"the first id of '{command}'")
        engine.stop(name)
    engine.c.end(False)


def publish(host, mapping):
    """Forwards ADDRESS:PORT:PORT to the container's own address, as the proxy behind Docker's -p does."""
    address, outer, inner = mapping.split(":")
    listener = socket.create_server((address, int(outer)))

    def copy(source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    def accept():
        while True:
            ends = listener.accept()[0], socket.create_connection((host.address, int(inner)))
            for pair in ends, ends[::-1]:
                threading.Thread(target=copy, args=pair, daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()


def the_dashboard_opens_on_the_host(net):
    engine, host = Engine(net, "dashboard"), net.host(11)
    docker_run = re.search(r"docker run .*", (ROOT / "README.md").read_text())[0]
    volumes = re.findall(r" -v (\S+)", docker_run)
    equal([volume.split(":")[1] for volume in volumes], list(engine.config["Volumes"]), "the README's named volumes")
    engine.run("queue", host, volumes=volumes)
    until("a healthy container", 60, lambda: engine.health("queue") == 0)
    engine.output("queue", "coolbeans", "put", "invoices", "hello")
    for mapping in re.findall(r" -p (\S+)", docker_run):
        publish(host, mapping)

    def start(name, command):
        words = shlex.split(command.removeprefix("docker exec -it queue "))
        engine.c.spawn(name, *engine.exec_command("queue", *words))
        until("the dashboard's address", 60, lambda: "Ctrl-C" in engine.c.log(name))
        return 0, engine.c.log(name)

    start("default", "coolbeans dashboard --port 8301")
    for port in 8300, 8301:
        with socket.socket() as probe:
            check(probe.connect_ex((host.address, port)) != 0, f"port {port} is open without --expose")
    command = manual.block("README.md#run-it").text
    printed = manual.follow("docs/operations/containers.md#open-the-dashboard", lambda text: start("published", text))
    equal(manual.block("docs/operations/containers.md#open-the-dashboard").steps()[0][0], command.strip(), "the README")
    url, address, secret = re.search(r"http://(\S+?)/(\w+)/", printed).group(0, 1, 2)
    # A new link gets its IPv6 address after a second or two, and Chromium then cancels all requests under way.
    until("settled addresses", 60, lambda: b"tentative" not in subprocess.check_output(["ip", "address"]))
    with Browser() as browser:
        browser.get(url)
        browser.sees("table", "invoices")
    for method, path in ("GET", ""), ("GET", "overview"), ("GET", f"{secret[::-1]}/overview"), ("POST", "delete?id=1"):
        equal(Visitor(address).status(method, path), 403, f"the status of /{path}")
    equal(Visitor(f"{host.address}:8300").status("GET", f"{secret}/"), 403, "the status under the container's address")
    equal(Visitor(address).status("POST", f"{secret}/delete?id=1"), 200, "the status of a delete with the secret")
    engine.stop("queue")
    engine.c.end(False)
    for section in "#open-", "#run-it":
        manual.check_all_run(section=section)


def the_compose_file_survives_a_reboot(net):
    engine, services = Engine(net, "compose"), yaml.safe_load((SOURCES / "compose.yaml").read_text())["services"]
    hosts = net.hosts(len(services))

    def boot(order):
        """As in Docker, addresses follow the order of starting, and a name resolves once its container runs."""
        names = "127.0.0.1 localhost\n"
        for name, host in zip(order, hosts):
            check(services[name]["restart"] in ("always", "unless-stopped"), f"{name} does not start after a reboot")
            names += f"{host.address} {name}\n"
            for other in hosts:
                other.write("hosts", names)
            engine.run(name, host, services[name]["command"], services[name]["volumes"])
            if name == order[0]:
                until("the first container is up", 30, lambda: engine.c.lines(order[0], ".listens"))
                equal(engine.health(name), 1, "the health check of the first container alone")
        until("healthy containers", 60, lambda: all(engine.health(name) == 0 for name in order), every=0.1)
        return connect(f"{hosts[order.index('proxy')].address}:{services['proxy']['ports'][0].split(':')[-1]}")

    with boot(list(services)) as client:
        job = client.put(b"before the reboot")
    engine.kill(*services)
    (engine.c.dir / "proxy.log").unlink()
    with boot(list(reversed(services))) as client:
        equal(client.reserve(30), (job, b"before the reboot"), "the job")
    until("a healthy cluster", 30, lambda: engine.exec("proxy", "coolbeans", "status").returncode == 0)
    for name in reversed(services):
        engine.stop(name)
    engine.c.end(False)


if __name__ == "__main__":
    testing.need("beanstalkd", "nsenter", "chroot")
    testing.isolate()
    os.umask(0o022)
    parser = testing.parser(__doc__)
    parser.add_argument("--root", type=pathlib.Path, help="the mounted root of an image")
    parser.add_argument("--config", type=pathlib.Path, help="the output of 'buildah inspect' for that image")
    parser.add_argument("--jobs", type=int, default=100, help="the number of jobs in beanstalkd's binlog")
    OPTIONS = testing.parse(parser)
    TESTS = (replaces_a_beanstalkd_image, other_hosts_reach_it_by_default, the_dashboard_opens_on_the_host,
             the_compose_file_survives_a_reboot)
    testing.main([lab.in_a_net(test) for test in TESTS], OPTIONS)
