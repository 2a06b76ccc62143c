"""For tests of `coolbeans serve`. It runs as a process of a Cluster that has no daemons of its own."""

import os
import pathlib
import re
import signal

from cbtest import jobs
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, until


def rig(options, name):
    return Cluster(options, name, nodes=0, proxies=0)


def start(c, name, *args, program=("coolbeans", "serve"), **how):
    """Starts it, waits until it is ready, and returns the address that it has logged."""
    before = len(c.lines(name, "serve.ready"))
    c.spawn(name, *program, *args, **how)
    until(f"{name} is ready", PATIENCE_S, lambda: len(c.lines(name, "serve.ready")) > before or not c.is_alive(name),
          every=0.005)
    check(c.is_alive(name), f"{name} has exited: {c.log(name)}")
    return re.search(r'address="(.*)"', c.lines(name, "serve.ready")[-1])[1]


def children(pid):
    try:
        return [int(child) for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    except OSError:  # it has just exited
        return []


def command_line(pid):
    """Returns b"" once the process has exited."""
    try:
        return pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return b""


def daemon(pid, kind):
    """Returns the id of the "node" or "proxy" below the process `pid`, or None."""
    for child in children(pid):
        if command_line(child).split(b"\0")[0].endswith(f"/coolbeans-{kind}".encode()):
            return child
        if found := daemon(child, kind):
            return found
    return None


def kill_daemon(c, name, kind):
    """Kills a daemon of `name`, and waits until serve has noticed."""
    before = len(c.lines(name, f"daemon={kind} status="))
    os.kill(until(f"the {kind} runs", PATIENCE_S, lambda: daemon(c.process[name].pid, kind)), signal.SIGKILL)
    until("serve logs the exit", PATIENCE_S, lambda: len(c.lines(name, f"daemon={kind} status=")) > before)


def fill_beanstalkd(c, name, count, seed):
    """Leaves a beanstalkd running. Returns the ids, and the jobs that it has itself read back from its binlog."""
    with c.beanstalkd(name) as client:
        ids = jobs.populate(client, count, seed)
        c.kill(name)
    with c.beanstalkd(name, "-z", 70000) as client:  # with the default it cannot read its largest job
        return ids, jobs.read_jobs(client, ids)


def beanstalkd_files(folder):
    """Returns the content and attributes of all files in the folder."""
    return {path.name: (hash(path.read_bytes()), (stat := path.stat()).st_mtime_ns, stat.st_ctime_ns)
            for path in folder.iterdir() if path.is_file()}
