"""A reader's shell on a computer without the packages, for commands that name no cluster."""

import os
import re
import subprocess

from cbtest import ROOT, manual, testing
from cbtest.testing import until

# For each pattern of a command, the number of output lines to wait for.
RUN_UNTIL_STOPPED = {r" work$|^coolbeans work ": 1, "coolbeans dashboard": 2}


def isolate():
    """Hides this host's network and configuration, where the commands would otherwise find a cluster."""
    testing.isolate()
    if os.path.isdir("/etc/coolbeans"):
        subprocess.run(["mount", "-t", "tmpfs", "none", "/etc/coolbeans"], check=True)


def run(cluster, script, lines=None):
    """Returns the exit status and the output.

    A command that does not exit stays as the process "foreground", once it has printed its usual number of lines,
    or `lines`.
    """
    env = {**os.environ, "PATH": f"{cluster.bin}:{os.environ['PATH']}", "QUEUE": "", **cluster.tool.env}
    how = {"env": {key: str(value) for key, value in env.items()}, "cwd": ROOT / "docs/examples"}
    for part, usual in RUN_UNTIL_STOPPED.items():
        if re.search(part, script):
            (cluster.dir / "foreground.log").unlink(missing_ok=True)
            cluster.spawn("foreground", "bash", "-c", f"exec {script}", **how)
            until("its output", 60,
                  lambda n=lines or usual: manual.CLUSTER_LINE.sub("", cluster.log("foreground")).count("\n") >= n)
            return 0, cluster.log("foreground")
    done = subprocess.run(["bash", "-ec", script], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60, check=False, **how)
    return done.returncode, done.stdout
