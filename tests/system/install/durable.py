#!/usr/bin/env python3
"""The packages and the tool sync each file before they rename it, and each directory that gets an entry."""

import os
import re
import subprocess

from cbtest import ROOT, serve, testing
from cbtest.beanstalk import connect
from cbtest.testing import check, equal

CALLS = "chdir,fchdir,?mkdir,mkdirat,?rename,?renameat,renameat2,linkat,write,fsync,fdatasync"
PATH = re.compile(r'(?:<([^>]*)>, )?"([^"]*)"')  # with the directory's descriptor, if the call has one
RUNNING_NODE = re.compile("/coolbeans/node/(state|raft)")  # the crash tests of the store and the log cover these
NO_LEAK_CHECK = {"ASAN_OPTIONS": "detect_leaks=0"}  # it does not work under strace


def strace(trace):
    return "strace", "-Dfyzo", trace, "--seccomp-bpf", "-s0", "-e", f"trace={CALLS}"


def check_synced(trace, top):
    """Fails if the trace leaves a change below `top` that a power cut could undo."""
    unsynced, cwd, changes = set(), {}, 0
    for pid, call, arguments in re.findall(r"^(\d+) +(\w+)\((.*)", trace.read_text(), re.M):
        if call.endswith("chdir"):  # as in mkdir -p
            cwd[pid] = os.path.join(cwd.get(pid, top), re.search('[<"](.*?)[>"]', arguments)[1])
            continue
        if call in ("write", "fsync", "fdatasync"):
            path = re.match(r"\d+<(.*?)>", arguments)[1]
            (unsynced.add if call == "write" else unsynced.discard)(path)
            continue
        paths = [os.path.normpath(os.path.join(folder or cwd.get(pid, top), name))
                 for folder, name in PATH.findall(arguments)]
        check(len(paths) == 1 or paths[0] not in unsynced, f"{paths[0]} was renamed before its sync")
        unsynced.add(os.path.dirname(paths[-1]))
        changes += 1
    check(changes > 0, f"{trace} shows no change")
    left = [p for p in unsynced if p.startswith(str(top)) and os.path.exists(p) and not RUNNING_NODE.search(p)]
    equal(left, [], f"unsynced in {trace}")


def run(c, name, *command):
    """Runs the command in the folder `top`. strace keeps the pipes open, so the trace is complete afterwards."""
    done = subprocess.run([*strace(c.dir / name), *command], cwd=c.dir / "top", capture_output=True, text=True,
                          check=False, env=os.environ | {"HOME": str(c.dir)} | NO_LEAK_CHECK)
    equal(done.returncode, 0, f"the status of {name}: {done.stderr}")
    check_synced(c.dir / name, c.dir / "top")


def the_packages(options):
    with serve.rig(options, "packages") as c:
        (c.dir / "top/etc").mkdir(parents=True)
        for daemon in "node", "proxy":
            script = (ROOT / f"deploy/debian/coolbeans-{daemon}.postinst").read_text()
            script = script.replace("/usr/share/coolbeans-proxy", str(ROOT / "deploy/debian/helpers"))
            command = "sh", "-c", re.sub(r"/(etc|run)/", rf"{c.dir}/top/\1/", script), "postinst", "configure"
            conf = c.dir / f"top/etc/coolbeans/{daemon}.conf"
            run(c, daemon, *command)
            written = conf.read_text()
            for before, after in ("", written), ("# mine\n", "# mine\n"):
                conf.write_text(before)
                subprocess.run(command, check=True)
                equal(conf.read_text(), after, f"{conf.name} after another installation")


def the_tool(options):
    with serve.rig(options, "tool") as c:
        (c.dir / "top/host").mkdir(parents=True)
        tool = options.bin / "coolbeans"
        run(c, "new", tool, "cluster", "new", "prod", "n1=127.0.0.1")
        run(c, "install", tool, "install", "prod/n1.bundle", "--root", c.dir / "top/host")
        c.prefix["serve"] = strace(c.dir / "serve")
        address = serve.start(c, "serve", "-b", c.dir / "top/a/b", "-l", "127.0.0.1", "-p", 0, env=NO_LEAK_CHECK)
        with connect(address) as client:
            client.put(b"job")
        c.stop("serve")
        testing.until("the trace is complete", 30, lambda: re.search(
            rf"^{c.process['serve'].pid} +\+\+\+ exited", (c.dir / "serve").read_text(), re.M))
        check_synced(c.dir / "serve", c.dir / "top")
        run(c, "backup", tool, "backup", "saved", "--data-dir", "a/b/coolbeans/node")
        run(c, "restore", tool, "restore", "saved", "--data-dir", "restored", "--as", "n1=127.0.0.1:1")
        run(c, "export", tool, "export", "binlog", "--from", "saved")


if __name__ == "__main__":
    testing.need("strace")
    testing.main([the_packages, the_tool])
