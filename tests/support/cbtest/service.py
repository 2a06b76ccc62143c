"""Daemons under a stand-in for systemd, which has its notifications and its descriptor store (sd_notify(3))."""

import contextlib
import fcntl
import os
import signal
import socket
import subprocess
import threading

from cbtest.cluster import Cluster
from cbtest.testing import equal, until

PATIENCE_S = 30
STORE_FROM_FD = 100  # above the numbers under which they are handed over


class Service:
    def __init__(self, cluster, kind, address):
        self.cluster, self.kind, self.address, folder = cluster, kind, address, cluster.dir
        self.program, self.dir = cluster.bin / f"coolbeans-{kind}", folder
        self.conf, self.log = folder / f"{kind}.conf", folder / f"{kind}.log"
        self.settings, self.store, self.process = {}, [], None
        self.is_ready = False
        self.notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.notices.bind("")
        (folder / kind).mkdir()
        self.env = {"NOTIFY_SOCKET": "@" + self.notices.getsockname()[1:].decode(), "FDSTORE": "512",
                    "CONFIGURATION_DIRECTORY": str(folder), "STATE_DIRECTORY": str(folder / kind)}
        threading.Thread(target=self._take_notices, daemon=True).start()

    def _take_notices(self):
        while True:
            text, fds, _, _ = socket.recv_fds(self.notices, 4096, 16)
            said = dict(line.split("=", 1) for line in text.decode().splitlines())
            for fd in fds:
                if "FDSTORE" in said:  # at the front, as systemd does
                    self.store.insert(0, (said["FDNAME"], fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, STORE_FROM_FD)))
                os.close(fd)
            for entry in [e for e in self.store if "FDSTOREREMOVE" in said and e[0] == said["FDNAME"]]:
                self.store.remove(entry)
                os.close(entry[1])
            self.is_ready |= "READY" in said

    def configure(self, **settings):
        """Changes these keys, written with _ for -. A list makes a line for each of its items."""
        self.settings |= {key.replace("_", "-"): v if isinstance(v, list) else [v] for key, v in settings.items()}
        self.conf.write_text("".join(f"{key} = {v}\n" for key, values in self.settings.items() for v in values))

    def check_config(self):
        return subprocess.run([self.program, "--check-config", "--config", self.conf], capture_output=True, text=True, check=False)

    def start(self):
        fds = [fd for _, fd in self.store]
        moves = " ".join(f"{3 + i}<&{fd}-" for i, fd in enumerate(fds))
        env = self.env | {"LISTEN_FDS": str(len(fds)), "LISTEN_FDNAMES": ":".join(name for name, _ in self.store)}
        self.is_ready = False
        self.process = self.cluster.spawn(self.kind, "bash", "-c", f'LISTEN_PID=$$ exec "$0" {moves}', self.program,
                                          env=env, cwd=self.dir, pass_fds=fds)
        until("it is ready", PATIENCE_S, lambda: self.is_ready or self.process.poll() is not None, every=0.002)
        equal(self.process.poll(), None, "exit status at the start")

    def tell(self, number, event):
        """Returns when that stands once more in the log."""
        before = self.log.read_text().count(event)
        self.process.send_signal(number)
        until(event, PATIENCE_S, lambda: self.log.read_text().count(event) > before, every=0.002)

    def reload(self, event="config.reloaded", **settings):
        self.configure(**settings)
        self.tell(signal.SIGHUP, event)

    def wait(self):
        equal(self.process.wait(PATIENCE_S), 0, "exit status")

    def end(self, number=signal.SIGUSR2):
        self.process.send_signal(number)
        self.wait()

    def restart(self):
        self.end()
        self.start()


@contextlib.contextmanager
def services(options):
    """A running node and its proxy, which listens at `proxy.address`."""
    with Cluster(options, "service", nodes=1, start=False) as c:
        node, proxy = Service(c, "node", c.grpc["n1"]), Service(c, "proxy", c.listen)
        node.configure(name="n1", cluster=c.members(), reserve_space=0)
        node.start()
        proxy.configure(nodes=node.address, listen=proxy.address)
        proxy.start()
        yield node, proxy
