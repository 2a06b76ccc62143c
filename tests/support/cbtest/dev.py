"""For tests of `coolbeans dev` and of --dir. All other tests start their daemons with cbtest.cluster."""

import contextlib
import json
import pathlib
import subprocess

from cbtest.cluster import Cluster
from cbtest.testing import check


def daemons(c):
    layout = json.loads((c.dir / "cluster.json").read_text())
    return {d["name"]: d for d in layout["nodes"] + layout["proxies"]}


def is_running(c, name):
    try:
        return f"{c.dir}/{name}.ready".encode() in pathlib.Path(f"/proc/{daemons(c)[name]['pid']}/cmdline").read_bytes()
    except OSError:
        return False


def start(c):
    c.tool("dev", "--detach", "--dir", c.dir, "--listen", c.listen, "--nodes", len(c.names))
    c.grpc = {name: daemons(c)[name]["grpc"] for name in c.names}


def stop(c):
    c.tool("dev", "stop", "--dir", c.dir)
    left = [name for name in daemons(c) if is_running(c, name)]
    check(not left, f"still running after 'coolbeans dev stop': {left}")


@contextlib.contextmanager
def dev_cluster(options, name, nodes=3):
    """Yields a Cluster whose daemons belong to `coolbeans dev`. Use its addresses, tool, report and logs."""
    with Cluster(options, name, nodes=nodes, start=False) as c:
        # The daemons are detached. This guard stops them if the test is killed, which closes the pipe.
        script = 'read -r _ || exec "$0" dev stop --dir "$1"'
        with subprocess.Popen(["setsid", "--fork", "sh", "-c", script, c.bin / "coolbeans", c.dir],
                              stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as guard:
            start(c)
            try:
                yield c
            finally:
                stop(c)
            guard.stdin.write(b"stopped\n")
