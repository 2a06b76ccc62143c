#!/usr/bin/env python3
"""Checks `coolbeans serve` as a replacement for one beanstalkd: options, supervision and the import of a binlog."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess

from cbtest import jobs, serve, testing
from cbtest.beanstalk import connect
from cbtest.testing import check, equal, until


def takes_the_options_of_beanstalkd(options):
    with serve.rig(options, "options") as c:
        c.tool.refuses("no 'coolbeans serve'", "serve", "--health")
        # Kubernetes sets COOLBEANS_PORT like this for a Service called coolbeans.
        serve.start(c, "first", "-b", c.dir / "a", "-l127.0.0.1", "-z5", "-f0", "-F", "-s", 4096, "-cn", "-u", "root",
                    env={"COOLBEANS_MAX_JOB_SIZE": 9, "COOLBEANS_PORT": "tcp://10.0.0.1:11300"})
        serve.start(c, "second", "-V", env={"COOLBEANS_DATA_DIR": c.dir / "b", "COOLBEANS_PORT": 11301,
                                            "COOLBEANS_NODE_OPTIONS": " --max-jobs 1\n--scrub=0"})
        serve.start(c, "third", "-l", f"unix:{c.dir}/socket", "-b", c.dir / "c")
        with connect("127.0.0.1:11300") as first, connect("127.0.0.1:11301") as second:
            equal(int(first.stats()["max-job-size"]), 5, "-z beside its variable")
            equal(second.put(b"one"), 1, "the first id")
            second.ask("put 0 0 1 0\r\n", "OUT_OF_MEMORY")
            c.signal("first", signal.SIGUSR1)
            until("drain mode", 30, lambda: c.lines("first", "proxy.drains"))
            first.ask("put 0 0 1 0\r\n", "DRAINING")
        serve.kill_daemon(c, "first", "proxy")
        until("drain mode in the new proxy", 30, lambda: len(c.lines("first", "proxy.drains")) == 2)
        c.signal("first", signal.SIGHUP)
        until("both daemons reload", 30, lambda: len(c.lines("first", "config.reloaded")) == 2)

        c.tool.refuses("is using", "serve", "-b", c.dir / "a", "-p", 0)
        c.tool.refuses("another process has that port", "serve", "-b", c.dir / "unused")
        check(not (c.dir / "unused").exists(), "a start without its port has created the directory")
        c.stop("first")
        c.tool.refuses("Several", "status")
        c.tool.refuses("no server is running", "status", "--dir", c.dir / "a")
        equal(c.tool.json("show", 1, "--dir", c.dir / "b")["body"], "one", "the job, by --dir")
        c.stop("second")
        c.tool("put", "default", "by socket")  # the only server is found without flags
        equal(c.tool.json("backup", "saved")["jobs"], 1, "jobs in the backup")
        equal(c.tool.text("serve", "--health"), f"serving at unix:{c.dir}/socket\n", "the health check")
        c.stop("third")
        equal(c.tool.text("serve", "-v"), c.tool.text("--version"), "-v")


def configuration_errors_end_it(options):
    with serve.rig(options, "errors") as c, socket.create_server(("127.0.0.1", 12000)):
        tool = c.tool.using("-b", c.dir / "data")
        for words, code, reason in [
                (["-p", "many"], 2, "--port"), (["-l", "a b"], 2, "-l"), (["--cluster", "n1=a:1"], 2, "needs --name"),
                (["--name", "x", "--cluster", "n1=a:1"], 2, "not in --cluster"),
                (["--name", "n1", "--cluster", "n1"], 2, "NAME=HOST:PORT"),
                (["--proxy-options", "--nodes=a:1"], 2, "cannot set --nodes"), (["-u", "no-one"], 1, "no such user"),
                (["--name", "n1", "--cluster", "n1=192.0.2.1:11301"], 2, "--insecure"),
                (["--name", "n1", "--cluster", "n1=127.0.0.1:12000"], 1, "could not start"),
                (["--node-options", "--nonsense"], 2, "--nonsense"), (["-z", "large"], 2, "--max-job-size")]:
            check("serve.restarting" not in tool.refuses(reason, "serve", *words, code=code).stderr, f"{words} loops")
        tool.using(COOLBEANS_INSECURE="perhaps").refuses("COOLBEANS_INSECURE", "serve", code=2)
        others = dict.fromkeys(["COOLBEANS_DATADIR", "COOLBEANS_HOST", "COOLBEANS_SERVICE_PORT", "COOLBEANS_"], "x")
        with connect(serve.start(c, "serve", "-b", c.dir / "data", "-l", "127.0.0.1", env=others)) as client:
            client.put(b"job")
        equal([line.split()[-2:] for line in c.lines("serve", "config.unknown_variable")],
              [["name=COOLBEANS_DATADIR", "nearest=COOLBEANS_DATA_DIR"]], "warnings about variables")
        c.stop("serve")
        tool.refuses("belongs to the member n1", "serve", "--name", "x", "--cluster", "x=127.0.0.1:11301")
        shutil.rmtree(c.dir / "data/coolbeans/node/raft")
        tool.refuses("a restart cannot fix", "serve", code=78)


def is_process_1(options):
    with serve.rig(options, "init") as c:
        c.prefix["serve"] = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
        address = serve.start(c, "serve", "-b", c.dir / "data", "-l", "127.0.0.1", "-p", 0)
        [pid] = serve.children(c.process["serve"].pid)
        with connect(address) as client:
            job = client.put(b"kept")
            equal(client.reserve()[0], job, "the reserved job")
            serve.kill_daemon(c, "serve", "node")
            client.touch(job)  # the connection and its reservation have survived
            serve.kill_daemon(c, "serve", "proxy")
        with socket.create_connection(("127.0.0.1", int(address.split(":")[1]))), connect(address) as client:
            equal(client.reserve(30), (job, b"kept"), "the job after the proxy's restart")
        subprocess.run(["nsenter", "--target", str(pid), "--pid", "sh", "-c", "true &"], check=True)
        until("the orphan is reaped", 30, lambda: len(serve.children(pid)) == 2)
        os.kill(pid, signal.SIGTERM)
        equal(c.process["serve"].wait(60), 0, "the exit status")
        log = c.log("serve")
        check(log.index("serve.stopping") < log.rindex("proxy.stops") < log.rindex("node.stops"), "the stop's order")


def a_stop_lets_workers_finish(options):
    with serve.rig(options, "stop") as c:
        args = "-b", c.dir / "data", "-l", "127.0.0.1", "-p", 0
        address = serve.start(c, "serve", *args, "--proxy-options", "--drain-timeout 10m")
        with connect(address) as worker, connect(address) as idle, connect(address) as late:
            job = idle.put(b"in progress")
            worker.reserve()
            c.signal("serve", signal.SIGTERM)
            c.wait_for_line("serve", "proxy.stops")
            with connect(address) as producer:
                kept = producer.put(b"during the stop")
            late.send(b"reserve\r\n")
            idle.ask("reserve-with-timeout 0", "TIMED_OUT")
            worker.delete(job)
            equal(c.process["serve"].wait(30), 0, "the exit status")
            check(late.is_closed(), "a job was handed out during the stop")

        with connect(serve.start(c, "serve", *args)) as worker:
            equal(worker.reserve()[0], kept, "the only job")
            c.signal("serve", signal.SIGTERM)
            until("the proxy stops", 30, lambda: len(c.lines("serve", "proxy.stops")) == 2)
            worker.touch(kept)  # it waits by default
            c.signal("serve", signal.SIGTERM)
            equal(c.process["serve"].wait(30), 0, "the exit status")
        equal(c.lines("serve", "proxy.drain_over"), [], "waits until the timeout")


def gives_up_on_a_daemon_that_keeps_dying(options):
    with serve.rig(options, "dying") as c:
        serve.start(c, "serve", "-b", c.dir / "data")
        node = serve.daemon(c.process["serve"].pid, "node")
        for _ in range(6):
            serve.kill_daemon(c, "serve", "proxy")
        equal(c.process["serve"].wait(60), 1, "the exit status")
        check(c.lines("serve", "keeps exiting") and not serve.command_line(node), "the node still runs")


def takes_a_socket_from_the_service_manager(options):
    with serve.rig(options, "activated") as c, socket.create_server(("127.0.0.1", 12001)) as listener:
        script = 'LISTEN_PID=$$ LISTEN_FDS=1 exec "$0" serve 3<&0 <&-'
        address = serve.start(c, "serve", program=("sh", "-c", script, c.bin / "coolbeans"), stdin=listener,
                              env={"STATE_DIRECTORY": c.dir / "state"})
        equal(address, "127.0.0.1:12001", "the address")
        with connect(address) as client:
            client.put(b"job")
        check((c.dir / "state/coolbeans/node").exists(), "$STATE_DIRECTORY is not used")
        c.stop("serve")


def imports_a_binlog_once(options):
    with serve.rig(options, "import") as c:
        data, home = c.dir / "old", c.dir / "old/coolbeans"
        tool = c.tool.using("-b", data)
        ids, wanted = serve.fill_beanstalkd(c, "old", 100, options.seed)
        tool.refuses("a beanstalkd is running", "serve")
        c.kill("old")
        files = serve.beanstalkd_files(data)
        tool.refuses("only a single instance", "serve", "--name", "a", "--cluster", "a=127.0.0.1:1,b=127.0.0.1:3")
        (data / "binlog.4").write_bytes(b"")
        tool.refuses("--allow-partial", "serve")  # binlog.3 is missing
        (data / "binlog.4").unlink()

        def check_start(imports):
            with connect(serve.start(c, "serve", "-b", data, "-l", "127.0.0.1")) as client:
                jobs.same_jobs(jobs.read_jobs(client, ids), wanted, jobs.SETTINGS)
                equal(int(client.stats()["current-jobs-ready"]), sum(j["state"] == "ready" for j in wanted.values()),
                      "ready jobs")
                client.delete(wanted.popitem()[0])
            equal(len(c.lines("serve", "serve.imported")), imports, "imports")

        check_start(1)
        equal(c.spawn("again", "beanstalkd", "-b", data, "-p", 0).wait(30), 10, "beanstalkd's status for a held lock")
        daemons = serve.children(c.process["serve"].pid)
        c.kill("serve")
        until("the daemons die with serve", 30, lambda: not any(map(serve.command_line, daemons)))
        (home / "imported").rename(home / "importing")  # as if it was killed right after the import
        check_start(1)
        c.stop("serve")
        equal(serve.beanstalkd_files(data), files, "beanstalkd's files")

        (home / "node").rename(c.dir / "aside")
        c.tool.refuses("is a node's data directory", "serve", "-b", c.dir / "aside")
        with connect(serve.start(c, "serve", "-b", data, "-l", "127.0.0.1")) as client:
            equal(int(client.stats()["current-jobs-ready"]), 0, "jobs of a node whose data was moved aside")
        check(c.lines("serve", "serve.empty"), "no warning of the empty queue")
        c.stop("serve")
        with c.beanstalkd("old") as client:
            client.put(b"after a rollback")
        c.kill("old")
        tool.refuses("a binlog that was not imported", "serve")
        (home / "imported").unlink()
        tool.refuses("a binlog that was not imported", "serve")


def reads_the_files_of_version_0_3_0(options):
    """A marker that no longer matched its binlog would keep the server from starting after an upgrade."""
    with serve.rig(options, "stored") as c:
        (c.dir / "coolbeans").mkdir()
        (c.dir / "binlog.9").write_bytes(b"")
        (c.dir / "binlog.10").write_bytes(bytes(range(256)) * 300)
        (c.dir / "coolbeans/imported").write_text("binlog.10 9a1db56d610a5516\n")
        (c.dir / "coolbeans/serve.lock").write_text("node 127.0.0.1:12345\nnetwork 1\nproxy 127.0.0.1:1\n")
        serve.start(c, "serve", "-b", c.dir)
        check(c.lines("serve", "node.listens", "grpc=127.0.0.1:12345"), "the node has not kept its port")
        c.stop("serve")


def failing_writes(c, error, when):
    """Returns a prefix that makes these writes of serve to its lock file fail."""
    return ["strace", "-D", "-o", os.devnull, "-P", c.dir / "coolbeans/serve.lock",
            "-e", f"inject=pwrite64:error={error}:when={when}"]


def await_cluster(c):
    lock = c.dir / "coolbeans/serve.lock"
    until("serve records its cluster", 30, lambda: re.search("cluster 0*[^0\n]", lock.read_text()))


def starts_on_a_full_disk(options):
    with serve.rig(options, "full") as c:
        serve.start(c, "serve", "-b", c.dir)
        await_cluster(c)
        c.stop("serve")
        c.prefix["serve"] = failing_writes(c, "EIO", "1+")
        serve.start(c, "serve", "-b", c.dir)  # nothing has changed, so nothing is written
        c.stop("serve")
        c.prefix["serve"] = failing_writes(c, "ENOSPC", 1)
        serve.start(c, "serve", "-b", c.dir, "-p", 12002)
        check(c.lines("serve", "serve.unrecorded"), "no warning")
        check(":12002" in c.tool.text("serve", "--health"), "the write was not retried")
        c.stop("serve")


def corrects_the_address_in_its_data(options):
    with serve.rig(options, "address") as c:
        def args(port):
            return "-b", c.dir, "--name", "n1", "--cluster", f"n1=127.0.0.1:{port}"

        def check_start():
            serve.start(c, "serve", *args(12010))
            listing = c.tool.text("member", "list")
            equal(re.findall(r"\S+:\d+", listing), ["127.0.0.1:12010"], "the members")
            await_cluster(c)
            c.stop("serve")

        check_start()
        # The second write follows the change of the address.
        c.prefix["moving"] = failing_writes(c, "EIO", 2)
        equal(c.spawn("moving", "coolbeans", "serve", *args(12020)).wait(30), 1, "the exit status")
        check(c.lines("moving", "node.member", ":12020"), "the address was not changed")
        check_start()
        node = c.dir / "coolbeans/node"
        c.tool("backup", "saved", "--data-dir", node)
        shutil.rmtree(node)
        c.tool("restore", "saved", "--data-dir", node, "--as", "n1=127.0.0.1:12030")
        check_start()


def a_unix_socket_keeps_other_users_out(options):
    with serve.rig(options, "private") as c:
        args = "-b", c.dir, "-l", f"unix:{c.dir}/socket"
        owner = c.tool.using("--dir", c.dir)

        def start(*more, timeout="1s"):
            """Returns the result of listing the jobs at the node's port, without the owner's files."""
            serve.start(c, "serve", *args, *more)
            owner("jobs", "default", "--timeout", "30s")  # the node serves, so a failure below is a refusal
            port = re.search(r"grpc=(\S+)", c.lines("serve", "node.listens")[-1])[1]
            return c.tool("jobs", "default", "--nodes", port, "--timeout", timeout, identity="none", code=None)

        equal(start("--insecure", timeout="30s").returncode, 0, "the status with --insecure")  # as 0.3.0 ran
        owner("put", "default", "secret")
        c.stop("serve")
        for _ in range(2):
            refused = start()
            check(refused.returncode != 0 and "secret" not in refused.stdout, f"the node has replied: {refused}")
            equal((c.dir / "coolbeans/local.pem").stat().st_mode & 0o777, 0o600, "the key's mode")
            equal(owner.json("show", 1)["body"], "secret", "the job")
            check("secret" in owner.text("jobs", "default"), "the owner cannot list the job")
            owner("status")
            c.stop("serve")
        serve.start(c, "serve", *args, "--name", "n1", "--cluster", "n1=127.0.0.1:12040,n2=127.0.0.1:12050")
        serve.start(c, "n2", "-b", c.dir / "n2", "-p", 0, "--name", "n2", "--cluster",
                    "n1=127.0.0.1:12040,n2=127.0.0.1:12050")
        owner("member", "add", "n2=127.0.0.1:12050")
        equal(c.tool.json("show", 1, "--dir", c.dir / "n2")["body"], "secret", "the job after growing")


def warns_of_small_limits(options):
    with serve.rig(options, "small") as c:
        for name, mib, threads, warnings in ("enough", 192, 64, 0), ("small", 64, 20, 1):
            (c.dir / name).write_text(f"MemTotal: {mib * 1024} kB\n")
            c.prefix[name] = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /proc/meminfo && exec "$@"',
                              c.dir / name, "prlimit", f"--nproc={threads}"]  # the kernel does not enforce it for root
            serve.start(c, name, "--temporary", "-l", "127.0.0.1", "-p", 0, env={"TMPDIR": c.dir})
            for event in "memory.unsupported", "serve.thread_limit":
                equal(len(c.lines(name, event)), warnings, f"{event} with {name} limits")


def switches_to_another_user(options):
    with serve.rig(options, "user") as c:
        # The checkout may be below a folder that only root can enter.
        shared = pathlib.Path("/mnt")
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", shared], check=True)
        c.cleanup.callback(subprocess.run, ["umount", "--lazy", shared], check=True)
        for name in "coolbeans", "coolbeans-node", "coolbeans-proxy":
            shutil.copy(c.bin / name, shared)
        (shared / "of-root").mkdir(0o755)
        c.bins["serve"] = shared
        c.tool.refuses('user: "0"', "serve", "-u", "nobody", "-b", shared / "of-root")
        address = serve.start(c, "serve", "-u", "nobody", "-b", shared / "data", "-l", "127.0.0.1", "-p", 80)
        with connect(address) as client:
            client.put(b"job")
        owners = set()
        for path in (shared / "data").rglob("*"):
            with contextlib.suppress(FileNotFoundError):  # the node renames its new log files
                owners.add(path.owner())
        equal(owners, {"nobody"}, "the owners of the files")
        c.stop("serve")


if __name__ == "__main__":
    testing.need("beanstalkd", "nsenter", "strace")
    testing.isolate()
    testing.main([takes_the_options_of_beanstalkd, configuration_errors_end_it, is_process_1,
                  a_stop_lets_workers_finish,
                  gives_up_on_a_daemon_that_keeps_dying, takes_a_socket_from_the_service_manager, imports_a_binlog_once,
                  reads_the_files_of_version_0_3_0, starts_on_a_full_disk, corrects_the_address_in_its_data,
                  a_unix_socket_keeps_other_users_out, warns_of_small_limits, switches_to_another_user])
