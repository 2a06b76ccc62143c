#!/usr/bin/env python3
"""A node whose files are deleted under it is unhealthy, keeps serving, and can be backed up. Puts need a majority
that has its files."""

import shutil
from pathlib import Path

from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

LARGE = ("-z", 1 << 20)


def delete(path: Path):
    def is_gone():  # the node can create a file meanwhile
        shutil.rmtree(path, ignore_errors=True) if path.is_dir() else path.unlink(missing_ok=True)
        return not path.exists()
    until(f"the deletion of {path}", PATIENCE_S, is_gone)


def wait_unhealthy(c, *names):
    def are_reported():
        members = c.http_status(c.leader())["members"]
        return all(bool(m["trouble"]) == bool(c.counter(m["name"], "files_deleted")) == (m["name"] in names)
                   for m in members)
    until(f"unhealthy members: {names}", PATIENCE_S, are_reported)


def use_up_the_log_files(client):
    """A new log has three files of 8 MiB."""
    for _ in range(36):
        client.delete(client.put(bytes(1 << 20)))


def each_file_counts(options):
    with Cluster(options, "each", nodes=1, http=True) as c:
        data, aside = c.data["n1"], c.dir / "aside"
        segment = min(data.glob("raft/open-*"))
        for path in data / "state/identity", data / "state/db/data.mdb", data / "raft/term-vote", segment:
            wait_unhealthy(c)
            path.rename(aside)
            if path.name != "identity":
                shutil.copy(aside, path)  # the node does not write to a copy
            wait_unhealthy(c, "n1")
            aside.rename(path)


def all_members_lose_files(options):
    with Cluster(options, "all", http=True, proxy_args=LARGE) as c, c.client() as client:
        jobs = {client.put(b"before"): b"before"}
        wait_unhealthy(c)
        delete(c.data["n1"])
        wait_unhealthy(c, "n1")
        use_up_the_log_files(client)
        jobs[client.put(b"after")] = b"after"
        finished = client.put(b"finished")
        delete(c.data["n2"] / "state/db")
        for path in list(c.data["n3"].glob("raft/*")):
            delete(path)
        wait_unhealthy(c, "n1", "n2", "n3")
        findings = c.tool.json("doctor", c.via_nodes, code=3)["findings"]
        equal([f["subject"] for f in findings if f["check"] == "files_deleted" and "coolbeans backup" in f["fix"]],
              ["n1", "n2", "n3"], "the members for which doctor advises a backup")
        c.tool("can-stop", "n1", c.via_nodes, code=1)

        c.tool("compact", "n2", c.via_nodes, code=1)
        if c.leader() != "n1":
            c.tool("transfer-leader", "n1", "--force", c.via_nodes)
        client.ask("put 0 0 60 1\r\nx", "OUT_OF_MEMORY")
        client.reserve_job(finished)
        client.delete(finished)
        c.wait_caught_up("n1", "n2", "n3")
        for name in "n1", "n2", "n3":
            until(f"the readiness of {name}", PATIENCE_S, lambda: c.get(name, "/readyz")[0] == 200)
            check(c.http_status(name)["free"], f"{name} does not know its free disk space")
            equal(c.lines(name, "raft.file-kept"), [], "failures that pause the log")
        c.tool("backup", c.dir / "backup", c.via_nodes)
        with Cluster(options, "restored", nodes=1) as new, new.client() as reader:
            new.tool("restore", c.dir / "backup", new.via_nodes)
            equal(dict(reader.peek(job) for job in jobs), jobs, "the restored jobs")


def a_moved_directory_stays_complete(options):
    with Cluster(options, "moved", http=True, proxy_args=LARGE) as c:
        data = c.data["n1"]
        with c.client() as client:
            data.rename(c.dir / "moved")
            wait_unhealthy(c, "n1")
            use_up_the_log_files(client)
            job = client.put(b"meanwhile")
        c.wait_caught_up("n1")
        c.kill("n1")
        (c.dir / "moved").rename(data)
        (leftover := data / "raft/.new-open-999").touch()
        c.start("n1")
        wait_unhealthy(c)
        equal(c.lines("n1", "raft.install"), [], "state transfers")
        c.tool("transfer-leader", "n1", "--force", c.via_nodes)
        with c.client() as client:
            equal(client.peek(job), (job, b"meanwhile"), "the job")
        check(not leftover.exists(), "the start has kept an unfinished log file")


if __name__ == "__main__":
    testing.isolate()
    testing.main([each_file_counts, all_members_lose_files, a_moved_directory_stays_complete])
