#!/usr/bin/env python3
"""`put --lines` makes one job of each line, and after a failure reports exactly what became of each line."""

import json
import signal
import socket
import subprocess

from cbtest import testing
from cbtest.beanstalk import connect
from cbtest.cluster import Cluster
from cbtest.ports import free_address
from cbtest.testing import check, equal, until


def numbered(n):
    return [b"line %d" % i for i in range(1, n + 1)]


def bodies(client, ids):
    return [client.peek(int(job))[1] for job in ids]


def outcome(output):
    """Returns {line: id} and the report of a failed run with --json, with its ranges as lists of lines."""
    *jobs, report = map(json.loads, output.splitlines())
    for key in "stored", "in_doubt", "refused":
        report[key] = [line for first, last in report[key] for line in range(first, last + 1)]
    equal([job["line"] for job in jobs], report["stored"], "the lines with an id")
    return {job["line"]: job["id"] for job in jobs}, report


def type_line(process, text):
    process.stdin.write(text + "\n")
    process.stdin.flush()


def each_line_is_a_job(options):
    lines = numbered(2500)
    untidy = b"\xef\xbb\xbf" + b"\r\n\r\n".join(lines)
    put_only = free_address()
    c = Cluster(options, "lines", nodes=1, proxy_args=["--namespace", f"blog={put_only},may=put"])
    with c, c.client() as client:
        plain, path = free_address(), c.dir / "beanstalkd.sock"
        c.spawn("on-socket", "beanstalkd", "-l", f"unix:{path}")
        with c.beanstalkd("plain", address=plain, binlog=False) as old, connect(f"unix:{path}") as on_socket:
            for server, flags, tube in ((client, [c.via_proxy], "a"), (old, ["-a", plain], "a"),
                                        (on_socket, ["-a", f"unix:{path}"], "a"),
                                        (client, [c.via_proxy, "--namespace=shop"], "shop/a"),
                                        (client, ["-a", put_only, "--namespace=blog"], "blog/a")):
                ids = c.tool.text("put", "a", "--lines", "--priority=7", "--delay=1h", "--ttr=9s", *flags,
                                  feed=untidy).split()
                equal(bodies(server, ids), lines, f"the jobs with {flags}")
                stats = server.stats_job(int(ids[-1]))
                equal([stats[key] for key in ("tube", "pri", "delay", "ttr")], [tube, 7, 3600, 9], "the last job")
                equal(server.stats_tube(tube)["total-jobs"], len(lines), "the number of jobs")
        tool = c.tool.using(c.via_proxy)
        equal(tool.text("put", "b", "--lines", feed=b"\n"), "", "the ids of no line")
        tool.refuses("UTF-16", "put", "b", "--lines", feed="one\ntwo\n".encode("utf-16"))
        tool("put", "b", "--lines", "file.txt", code=2)
        check("b" not in client.list_tubes() or client.stats_tube("b")["total-jobs"] == 0, "b has a job")


def a_refusal_says_where_to_continue(options):
    with Cluster(options, "refusal", nodes=1, proxy_args=["-z", 100]) as c, c.client() as client:
        tool = c.tool.using(c.via_proxy)
        feed = b"\n".join([b"x" * 100, b"", b"x" * 101, b"behind"])
        _, report = outcome(tool.text("put", "long", "--lines", "--json", feed=feed, code=1))
        equal(report, {"stored": [1], "in_doubt": [], "refused": [], "next_line": 3}, "after a long line")
        equal(client.stats_tube("long")["total-jobs"], 1, "the jobs before the long line")

        with open("/dev/zero", "rb") as zero, \
                subprocess.Popen(["tr", r"\0", "x"], stdin=zero, stdout=subprocess.PIPE) as endless, \
                tool.running("put", "long", "--lines", stdin=endless.stdout) as process:
            equal(process.wait(30), 1, "the status after an endless line")

        until("a cap", 60, lambda: tool("policy", "set", "full", "max-jobs=1500", code=None).returncode == 0)
        lines = numbered(5000)
        jobs, report = outcome(tool.text("put", "full", "--lines", "--json", feed=b"\n".join(lines), code=1))
        equal((bodies(client, jobs.values()), report["next_line"]), (lines[:1500], 1501), "in a full tube")


def a_line_is_sent_while_the_input_pauses(options):
    with Cluster(options, "pause", nodes=1) as c:
        for way in "signal", "closed connection":
            with c.tool.running("put", "a", "--lines", "--json", c.via_proxy, stdin=subprocess.PIPE) as process:
                type_line(process, "one")
                first = process.stdout.readline()
                if way == "signal":
                    process.send_signal(signal.SIGTERM)
                else:
                    c.kill("p1")
                    type_line(process, "two")
                equal(process.wait(30), 1, f"the status after a {way}")
                equal(outcome(first + process.stdout.read())[1],
                      {"stored": [1], "in_doubt": [], "refused": [], "next_line": 2}, f"after a {way}")


def a_closed_stream_is_not_the_connection(options):
    with Cluster(options, "closed", nodes=1) as c, c.client() as client:
        for tube, redirection, stored in ("out", ">&-", 1), ("in", "<&-", 0):
            done = c.tool("put", tube, "--lines", c.via_proxy, feed=b"one\n", code=1, timeout=30,
                          prefix=["sh", "-c", f'exec "$@" {redirection}', "sh"])
            check("in doubt: none" in done.stderr, done.stderr)
            client.use(tube)
            equal(client.stats_tube(tube)["total-jobs"], stored, f"the jobs with {redirection}")


def mixed_and_missing_replies(options):
    """The server is a script, because a real one cannot be made to refuse one put among others."""
    for closes in True, False:
        with Cluster(options, "mixed", nodes=0, proxies=0) as c, socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(30)
            (c.dir / "input").write_bytes(b"\n".join(numbered(6)) + b"\n")
            with (c.dir / "input").open() as file, \
                    c.tool.running("put", "a", "--lines", "--json", "--timeout=2s", "-a",
                                   f"127.0.0.1:{listener.getsockname()[1]}", stdin=file) as process:
                line = b""
                while line != b"line 6\r\n":
                    peer = listener.accept()[0]
                    with peer.makefile("rb") as commands:
                        while (line := commands.readline()) not in (b"", b"line 6\r\n"):
                            if not line.startswith((b"put", b"line")):
                                peer.sendall(b"USING a\r\n" if line.startswith(b"use") else b"UNKNOWN_COMMAND\r\n")
                with peer:
                    peer.sendall(b"INSERTED 11\r\nOUT_OF_MEMORY\r\nINSERTED 12\r\nINSERTED 1")
                    if closes:
                        peer.close()
                    equal(process.wait(30), 1, "the status")
                equal(outcome(process.stdout.read()),
                      ({1: 11, 3: 12}, {"stored": [1, 3], "in_doubt": [4, 5, 6], "refused": [2], "next_line": 7}),
                      "the outcome")


if __name__ == "__main__":
    testing.need("beanstalkd")
    testing.main([each_line_is_a_job, a_refusal_says_where_to_continue, a_line_is_sent_while_the_input_pauses,
                  a_closed_stream_is_not_the_connection, mixed_and_missing_replies])
