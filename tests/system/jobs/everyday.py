#!/usr/bin/env python3
"""The tool in a terminal of 80 columns, and the errors and bodies of workers that use no PHP framework."""

import contextlib
import json
import os
import pty
import select
import socket
import subprocess
import sys
import termios
import urllib.parse
import urllib.request

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

TRACE = 'Traceback (most recent call last):\n  File "a.py", line 1\n'
KINDS = [[TRACE + "KeyError: 'a'", "KeyError: 'a'\n" + TRACE + "Other"], [TRACE + "Gone"],
         ["returned error: 404"], ["returned error: 503"], ["HTTP/1.1 404 for 1", "HTTP/1.1 404 for 2"],
         ["HTTP/1.1 503 for 1"], ["error 1234", "error 5678"], ["http://a/1", "http://a/2"]]


@contextlib.contextmanager
def started(options, name):
    with Cluster(options, name, nodes=1) as c, c.client() as client:
        tool = c.tool.using(c.via_proxy)
        until("the history", 60, lambda: tool("policy", "set", "*", "keep=1h", code=None).returncode == 0)
        yield c, tool, client


def get(url, route, **query):
    with urllib.request.urlopen(f"{url}{route}?{urllib.parse.urlencode(query)}", timeout=60) as response:
        return json.load(response)


def fail(client, text, encode=str):
    client.use("default")
    job = client.reserve_job(client.put(b"x" * 200))[0]
    client.use("coolbeans.errors")
    client.put(encode(f"error {job} {text}").encode())
    client.bury(job)
    return job


def error_of(tool, job):
    return until("the error text", 60, lambda: tool.json("show", job).get("error"))


def errors_are_decoded_and_grouped(options):
    with started(options, "errors") as (_, tool, client), tool.dashboard() as url:
        kinds = [number for number, texts in enumerate(KINDS) for text in texts if error_of(tool, fail(client, text))]
        found = [job["by_error"] for job in reversed(get(url, "failures")["jobs"])]
        equal([found.index(kind) for kind in found], [kinds.index(kind) for kind in kinds], "the kinds")
        text = 'zoë said "no"\n\\'
        equal(error_of(tool, fail(client, text, json.dumps)), text, "a JSON string")
        for shift in range(6):  # the limit cuts an escape at each of its bytes
            text = "x" * shift + "ë" * 5000
            shown = error_of(tool, fail(client, text, json.dumps))
            check(len(shown) > 600 and text.startswith(shown), shown)
        job = tool.json("put", "script", "x")["id"]
        script = "class Gone(Exception): pass\ntry: {}[0]\nexcept KeyError: raise Gone(7)"
        with tool.running("work", "script", "--tries=1", "--", sys.executable, "-c", script):
            equal(error_of(tool, job).splitlines()[0], "exit status 1: Gone: 7", "the reason of work")


def search_also_matches_fields(options):
    with started(options, "search") as (_, tool, client), tool.dashboard() as url:
        def found(route, **query):
            return sorted(int(job["id"]) for job in get(url, route, tube="default", **query)["jobs"])

        jobs = [client.put(body) for body in (b'{"a": [77]}', b"a[0]=77", b'{"a":[771]}', b'{"b":[77]}')]
        equal(get(url, "count", tube="default", search="a[0]=77")["count"], 2, "the jobs of an action")
        for route in "jobs", "finished":
            until("all jobs", 60, lambda: found(route) == jobs)
            equal(found(route, search="a[0]=77"), jobs[:2], f"search in {route}")
            equal(found(route, grep="a[0]=77"), jobs[1:2], f"grep in {route}")
            equal(found(route, search="771"), jobs[2:3], f"a text in {route}")
            for job in found("jobs"):
                client.delete(client.reserve_job(job)[0])


def on_terminal(options, *words, keys=b""):
    screen, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (24, 80))
    mode, shown = termios.tcgetattr(screen), b""
    process = subprocess.Popen(["setsid", "--ctty", options.bin / "coolbeans", *words], stdin=terminal, stdout=terminal)
    os.close(terminal)
    try:
        with contextlib.suppress(OSError):  # EIO: the tool has exited
            while select.select([screen], [], [], 60)[0] and len(shown) < 100_000:
                shown += os.read(screen, 4096)
                os.write(screen, keys)
                keys = b""
        equal((process.wait(30), termios.tcgetattr(screen)), (0, mode), "the exit status and the terminal's mode")
    finally:
        process.kill()
        os.close(screen)
    return shown.decode()


def the_tool_fits_a_terminal(options):
    with started(options, "terminal") as (c, tool, client):
        error_of(tool, fail(client, "declined " * 20))
        for command, part in ("tubes", "default"), ("jobs default", "xxx"), ("jobs --failed", "declined"):
            shown = on_terminal(options, "--timeout=30s", "-a", c.listen, *command.split())
            check(part in shown and max(map(len, shown.splitlines()[:2])) <= 80, shown)
        check("TUBE" in on_terminal(options, "--proxy", c.listen, "top", "--interval=100ms", keys=b"q"), "no table")
        c.tool("--namespace", "shop", "--json", "policy", "set", "a", "keep=2h", c.via_proxy)
        check("shop/a" in tool("policy", "export").stdout, "the leading --namespace was ignored")
        with socket.create_server(("127.0.0.1", 0)) as silent:
            done = c.tool("put", "a", "x", "--timeout=1s", f"--proxy=127.0.0.1:{silent.getsockname()[1]}", code=1)
            check(" may " not in done.stderr, f"a put that was not sent: {done.stderr}")


if __name__ == "__main__":
    testing.main([errors_are_decoded_and_grouped, search_also_matches_fields, the_tool_fits_a_terminal])
