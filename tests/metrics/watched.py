"""A cluster whose daemons all serve HTTP. Importing this makes tests/e2e/lib available."""

import pathlib
import subprocess
import sys
import urllib.error
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/e2e"))

from lib.cluster import free_port  # noqa: E402
from lib.nodes import Nodes  # noqa: E402
from lib.testing import equal  # noqa: E402

PATIENCE_S = 40
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def promtool(*words, text=None):
    run = subprocess.run(["promtool", *words], input=text, capture_output=True, text=True, check=False)
    equal(run.returncode, 0, f"promtool {words}: {run.stdout}{run.stderr}")


class Watched(Nodes):
    def __init__(self, *args, **more):
        super().__init__(*args, **more)
        self.http = {}

    def http_of(self, name):
        """An address for that process. Ports of the others may not be bound yet, and are left out by number."""
        taken = [int(a.rpartition(":")[2]) for a in [*self.grpc.values(), *self.http.values()]] + self.ports
        while name not in self.http:
            port = free_port()
            if port not in taken and port - 1 not in taken:
                self.http[name] = f"127.0.0.1:{port}"
        return self.http[name]

    def spawn(self, name, program, *words):
        super().spawn(name, program, *words, "--http", self.http_of(name))

    def get(self, name, path):
        """Status and text; the status is None while nothing answers."""
        try:
            with DIRECT.open(f"http://{self.http[name]}{path}", timeout=PATIENCE_S) as reply:
                return reply.status, reply.read().decode()
        except urllib.error.HTTPError as reply:
            return reply.code, reply.read().decode()
        except OSError as error:
            return None, str(error)

    def samples(self, name):
        lines = (line.rpartition(" ") for line in self.get(name, "/metrics")[1].splitlines() if line[0] != "#")
        return {series: float(value) for series, _, value in lines}
