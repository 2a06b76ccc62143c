"""The cluster launcher. No process that it starts outlives the test.

    with Cluster(options, "example", "--max-jobs", 5) as c, c.client() as client:
        job = client.put(b"hello")
        c.kill(c.leader())
        equal(c.tool.json("show", job, c.via_proxy)["body"], "hello", "the job")
"""

import collections
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

from cbtest import rpc
from cbtest.beanstalk import connect, parse_address
from cbtest.bundles import Bundles
from cbtest.ports import free_address
from cbtest.small_disks import DISK_MIB, RESERVE_MIB, Disk
from cbtest.testing import check, equal, say, until
from cbtest.tool import Tool

PATIENCE_S = 30
LAST_STOP_S = 3
REPORT = re.compile(r"ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|runtime error|BUG:|SUMMARY: \w+Sanitizer")
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def sanitizer_lines(directory):
    """Returns the lines that a sanitizer or a failed assertion wrote to the logs."""
    return [f"{path.name}: {line}" for path in sorted(directory.glob("*.log"))
            for line in path.read_text(errors="replace").splitlines() if REPORT.search(line)]


class Cluster:
    """Nodes n1, n2, ... and proxies p1, p2, ..., with their files in `dir`.

    node_args, proxy_args   added to the command line of every node and of every proxy
    start=False             the `with` block starts nothing; the test calls start_all, start or spawn
    http=True               every daemon serves HTTP; see get and samples
    tls=True                the daemons run from installed bundles; `tls` is the cbtest.bundles.Bundles
    disks=True              each node has a file system of `disk_mib`, `disks[name]`; needs testing.isolate()
    hosts, proxy_hosts      a cbtest.lab.Host for each node and each proxy, on the standard ports

    These dictionaries change how one process starts the next time. Their key is its name.

    bins     the folder of its program          args     more arguments
    prefix   a command that runs it             env      more environment variables
    hosts    its host                           data     a node's data directory
    grpc     a node's address                   proxies  a proxy's address

    Nodes in the set `joiners` start with --join, the others with --cluster.
    """

    def __init__(self, options, name, *node_args, nodes=3, proxies=1, proxy_args=(), start=True, http=False,
                 tls=False, disks=False, disk_mib=DISK_MIB, hosts=(), proxy_hosts=()):
        self.bin, self.keep, self.starts = options.bin, options.keep, start
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix=name + "-", dir=options.work))
        self.node_args, self.proxy_args, self.has_http = list(node_args), list(proxy_args), http or disks
        self.names, self.grpc, self.proxies, self.data, self.process = [], {}, {}, {}, {}
        self.bins, self.hosts, self.disks, self.paused, self.joiners = {}, {}, {}, set(), set()
        self.args, self.prefix = collections.defaultdict(list), collections.defaultdict(list)
        self.env = collections.defaultdict(dict)
        self.cleanup = contextlib.ExitStack()  # runs after all processes have ended
        self.tool = Tool(options, cwd=self.dir,
                         env={"HOME": self.dir, "XDG_CONFIG_HOME": "", "XDG_STATE_HOME": self.dir})
        for i, host in enumerate(hosts or [None] * nodes, 1):
            self.add_node(f"n{i}", host)
        self.founders, self.joiners = list(self.names), set()
        for i, host in enumerate(proxy_hosts or hosts[:proxies] or [None] * proxies, 1):
            self.add_proxy(f"p{i}", host=host)
        for node in self.names if disks else ():
            self.disks[node] = self.cleanup.enter_context(Disk(self.dir, node, disk_mib))
            self.data[node] = self.disks[node].data
            self.args[node] += ["--reserve-space", f"{RESERVE_MIB}m"]
        self.tls = None
        if tls:
            self.use_tls(Bundles(self))

    def use_tls(self, bundles):
        self.tls = bundles
        self.tool.env["COOLBEANS_IDENTITY"] = bundles.bundle("admin")

    def __enter__(self):
        try:
            return self.start_all() if self.starts else self
        except BaseException:
            self.end(True)
            raise

    def __exit__(self, kind, *_):
        try:
            if kind is None and self.disks:
                self.stop_all()  # a node must exit cleanly even after its disk was full
        except BaseException:
            self.end(True)
            raise
        self.end(kind is not None)

    def end(self, failed):
        """Ends all processes. After a failure it prints the end of each log and keeps the folder."""
        if not failed:
            self._terminate(LAST_STOP_S)  # so that the sanitizers see the shutdown too
        self.kill(*self.process)
        self.cleanup.close()
        reports = sanitizer_lines(self.dir)
        if failed or reports:
            say(f"the cluster's folder is kept: {self.dir}")
            for path in sorted(self.dir.glob("*.log")):
                print(f"--- {path.name}", *self.log(path.stem).splitlines()[-15:], sep="\n", flush=True)
        elif not self.keep:
            shutil.rmtree(self.dir)
        check(not reports, "reports in the logs of the daemons:\n" + "\n".join(reports[:20]))

    # ---- addresses ----

    def add_node(self, name, host=None):
        """Gives a new node an address, without starting it."""
        self.grpc[name] = f"{host.address}:11301" if host else free_address()
        self.hosts[name] = host
        self.data.setdefault(name, self.dir / name)
        self.names.append(name)
        self.joiners.add(name)

    def add_proxy(self, name, *args, host=None):
        """Gives a new proxy an address, without starting it."""
        self.proxies[name] = f"{host.address}:11300" if host else free_address()
        self.hosts[name], self.args[name] = host, list(args)

    def forget(self, name):
        self.names.remove(name)
        del self.grpc[name]

    def addresses(self, *names):
        """Returns HOST:PORT,... for these nodes, or for all."""
        return ",".join(self.grpc[name] for name in names or self.names)

    def members(self, *names):
        """Returns NAME=HOST:PORT,... for these nodes, or for all."""
        return ",".join(f"{name}={self.grpc[name]}" for name in names or self.names)

    @property
    def listen(self):
        """The address of the first proxy."""
        return next(iter(self.proxies.values()))

    @property
    def via_nodes(self):
        return f"--nodes={self.addresses()}"

    @property
    def via_proxy(self):
        return f"--proxy={self.listen}"

    def http(self, name):
        host, port = parse_address(self.grpc.get(name) or self.proxies[name])
        return f"{host}:{port + 2}"

    # ---- starting ----

    def spawn(self, name, program, *args, host=None, env=None, **popen):
        """Starts any program, with its output in NAME.log, and returns the process.

        Call it from the main thread: the kernel kills the process when the calling thread ends.
        """
        host = host or self.hosts.get(name)
        own = self.bins.get(name, self.bin) / program
        command = [shutil.which("setpriv"), "--pdeathsig=KILL", *(host.enter if host else ()), *self.prefix[name],
                   own if own.exists() else program, *args]
        env = {key: str(value) for key, value in {**os.environ, **self.env[name], **(env or {})}.items()}
        with (self.dir / f"{name}.log").open("ab") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self.process[name] = subprocess.Popen(list(map(str, command)), env=env, **{**streams, **popen})
        self.paused.discard(name)
        return self.process[name]

    def start_node(self, name, *args, called=None, host=None):
        """Starts a node with `args` in place of --cluster or --join. `called` is its --name, if that differs."""
        host = host or self.hosts.get(name)
        return self.spawn(name, "coolbeans-node", "--name", called or name, "--data-dir",
                          self.data.setdefault(name, self.dir / name), *(["--insecure"] if host else []), *args,
                          *self._extra_args(name, self.node_args), host=host)

    def _extra_args(self, name, shared):
        return [*(["--http", self.http(name)] if self.has_http else []), *shared, *self.args[name]]

    def _start_proxy(self, name):
        host, port = parse_address(self.proxies[name])
        ready = self.dir / f"{name}.ready"
        ready.unlink(missing_ok=True)
        if self.tls:
            where = ["--config", self.tls.config(name.replace("p", "n"), "proxy")]
        else:
            where = ["--nodes", self.addresses(), "-l", host]
        self.spawn(name, "coolbeans-proxy", "--name", name, *where, "-p", port, "--ready-file", ready,
                   *self._extra_args(name, self.proxy_args))
        until(f"{name} listens", PATIENCE_S, lambda: ready.exists() or not self.is_alive(name), every=0.005)

    def start(self, *names):
        """Starts nodes and proxies. It waits until a proxy listens, but does not wait for a node."""
        for name in names:
            if name in self.proxies:
                self._start_proxy(name)
            elif self.tls:
                self.spawn(name, "coolbeans-node", "--config", self.tls.config(name, "node"),
                           "--data-dir", self.tls.data(name), *self.node_args, *self.args[name])
            elif name not in self.joiners:
                self.start_node(name, "--cluster", self.members(*(n for n in self.founders if n in self.grpc)))
            else:
                others = self.addresses(*(n for n in self.names if n != name))
                self.start_node(name, "--join", others, "--listen", self.grpc[name])

    def start_all(self):
        """Starts every node and proxy, waits until they serve, and returns the cluster."""
        def attachments(name):
            return len(self.lines(name, "upstream.attached"))

        before = {name: attachments(name) for name in self.proxies}
        self.start(*self.names, *self.proxies)
        if self.names:
            self.leader()
            # With --nodes, the tool finds only the proxies that the leader lists.
            until("the proxies attach", PATIENCE_S, every=0.005,
                  condition=lambda: all(attachments(name) > count for name, count in before.items()))
        return self

    def grow(self, *names):
        """Starts new nodes and makes them members."""
        for name in names:
            leader = self.grpc[self.leader(120)]
            self.add_node(name)
            self.start(name)
            self.tool("add", self.members(name), "--nodes", leader, timeout=300)

    def found(self, *words, **how):
        """Writes n1's data directory with `restore` or `import`, then starts the cluster. Needs nodes=1."""
        done = self.tool(*words, "--data-dir", self.data["n1"], "--as", self.members("n1"), **how)
        self.start_all()
        return done

    def beanstalkd(self, name, *args, address=None, binlog=True):
        """Starts Debian's beanstalkd, with its binlog in the folder NAME, and returns a client of it."""
        host, port = parse_address(address := address or free_address())
        (self.dir / name).mkdir(exist_ok=True)
        self.spawn(name, "beanstalkd", "-l", host, "-p", port, *(["-b", self.dir / name] if binlog else []), *args)
        return connect(address)

    # ---- stopping ----

    def is_alive(self, name):
        return name in self.process and self.process[name].poll() is None

    def pids(self):
        return {name: process.pid for name, process in self.process.items()}

    def signal(self, name, number):
        self.process[name].send_signal(number)
        if number == signal.SIGSTOP:
            self.paused.add(name)
        elif number == signal.SIGCONT:
            self.paused.discard(name)

    def kill(self, *names):
        """Kills the processes at once. Returns the monotonic times before the signal and after their end."""
        before = time.monotonic()
        for name in names:
            self.process[name].kill()
        for name in names:
            self.process[name].wait()
        return before, time.monotonic()

    def stop(self, *names, seconds=60):
        """Sends SIGTERM and checks that the processes exit with status 0."""
        for name in names:
            self.process[name].terminate()
        for name in names:
            equal(self.process[name].wait(seconds), 0, f"exit status of {name}")

    def stop_all(self):
        for group in self.proxies, self.names:
            self.stop(*filter(self.is_alive, group))

    def _terminate(self, seconds):
        end = time.monotonic() + seconds
        for group in self.proxies, self.names:
            running = [self.process[name] for name in group if self.is_alive(name) and name not in self.paused]
            for process in running:
                process.terminate()
            for process in running:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(max(0, end - time.monotonic()))

    # ---- observing ----

    def client(self, proxy=0, timeout=30):
        """Returns a client of a proxy, given by name or by index."""
        return connect(self.proxies[proxy] if proxy in self.proxies else list(self.proxies.values())[proxy], timeout)

    def log(self, name):
        path = self.dir / f"{name}.log"
        return path.read_text(errors="replace") if path.exists() else ""

    def lines(self, name, *parts):
        """Returns the log lines that contain all the parts."""
        return [line for line in self.log(name).splitlines() if all(part in line for part in parts)]

    def wait_for_line(self, name, *parts):
        return until(f"{name} logs {parts}", PATIENCE_S, lambda: self.lines(name, *parts))[0]

    def status(self, name):
        """Returns the node's own status (rpc.read_status), or None if it does not answer."""
        if not self.is_alive(name) or name in self.paused:
            return None
        try:
            return rpc.status(self.grpc[name], self.tls and self.tls.credentials())
        except rpc.grpc.RpcError:
            return None

    def counter(self, name, counter):
        """A node that is still starting replies with only some of its counters."""
        return until(f"{counter} of {name}", PATIENCE_S,
                     lambda: (s := self.status(name)) and counter in s["counters"] and s["counters"])[counter]

    def leader(self, seconds=PATIENCE_S):
        return until("a leader that serves", seconds,
                     lambda: next((n for n in self.names if (s := self.status(n)) and s["serving"]), None))

    def followers(self):
        leader = self.leader()
        return [name for name in self.names if name != leader]

    def wait_caught_up(self, *names, seconds=PATIENCE_S):
        """Waits until these nodes, or all, have applied what the leader has applied now."""
        goal = until("the leader's status", seconds, lambda: self.status(self.leader(seconds)))["applied"]
        for name in names or self.names:
            until(f"{name} at entry {goal}", seconds, lambda: (s := self.status(name)) and s["applied"] >= goal)

    def report(self, *flags, **how):
        """Returns what `coolbeans status --json` prints."""
        return self.tool.json("status", *(flags or [self.via_nodes]), code=(0, 1, 3), **how)

    def get(self, name, path):
        """Returns the HTTP status and body. The status is None if nothing answers."""
        return http_get(self.http(name), path)

    def http_status(self, name):
        """Returns the node's /status page, which also works while the node starts."""
        status, text = self.get(name, "/status")
        return json.loads(text) if status else {"role": "none", "applied": 0, "waits": None}

    def samples(self, name):
        """Returns {series: value} from /metrics."""
        lines = (line.rpartition(" ") for line in self.get(name, "/metrics")[1].splitlines() if line[0] != "#")
        return {series: float(value) for series, _, value in lines}

    def memory(self, name):
        """Returns the bytes of anonymous memory and of mapped files. Both are 0 if the process is not running."""
        try:
            text = pathlib.Path(f"/proc/{self.process[name].pid}/status").read_text()
        except (KeyError, OSError):
            return 0, 0
        kib = {line.split(":")[0]: int(line.split()[1]) for line in text.splitlines() if line.startswith("Rss")}
        return kib.get("RssAnon", 0) * 1024, kib.get("RssFile", 0) * 1024


def http_get(address, path):
    try:
        with DIRECT.open(f"http://{address}{path}", timeout=PATIENCE_S) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as reply:
        return reply.code, reply.read().decode()
    except OSError as error:
        return None, str(error)
