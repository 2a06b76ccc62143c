#!/usr/bin/env python3
"""`recover --salvage` keeps every intact job of a corrupt directory, names the others, and keeps the original."""

import contextlib
import shutil

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.jobs import EVERYTHING, populate, read_jobs, same_jobs
from cbtest.testing import check, equal, until

PAGE = 4096


def corrupt(folder, text):
    """Changes one byte of every copy of `text`."""
    files = [path for path in folder.rglob("*") if path.is_file() and text in path.read_bytes()]
    check(files, f"{text} is not in {folder}")
    for path in files:
        path.write_bytes(path.read_bytes().replace(text, b"?" + text[1:]))


def contents(data):
    return {path.relative_to(data): path.read_bytes()
            for path in [*data.glob("raft/*"), *data.glob("state/db/data.mdb")]}


def salvage(c, code):
    """Salvages n1, starts the new cluster, and returns the report."""
    data = c.data["n1"]
    before = contents(data)
    c.tool.refuses("nothing was changed", "recover", "--data-dir", data, "--salvage")
    done = c.tool("recover", "--data-dir", data, "--salvage", "--yes", code=code)
    check(code == 0 or "salvage is incomplete" in done.stderr, done.output)
    attic = max(data.glob("before-recover-*"))
    check(contents(attic) == before, "the original was changed")
    again = c.tool.text("recover", "--data-dir", data, "--salvage", "--yes")
    check("already recovered" in again and "salvage.txt" in again, again)
    c.start_all()
    return (attic / "state/salvage.txt").read_text()


def is_refused_without_salvage(c):
    c.tool.refuses("--salvage", "recover", "--data-dir", c.data["n1"], "--yes", code=(1, 78))


@contextlib.contextmanager
def stopped_cluster(options, young=False):
    """Yields a stopped one-node cluster and its jobs. Only a young cluster's log goes back to the first job."""
    with Cluster(options, "salvage", nodes=1) as c:
        with c.client() as client:
            ids = list(populate(client, 100, options.seed))
            client.use("default")
            ids.append(client.put(b"the stored victim"))
        if not young:
            c.tool("backup", "backup", c.via_nodes)
            c.stop_all()
            shutil.rmtree(c.data["n1"])
            c.found("restore", "backup")
        with c.client() as client:
            ids.append(client.put(b"the logged victim"))
            ids += [client.put(b"later") for _ in range(3)]
            jobs = read_jobs(client, ids)
        c.stop_all()
        yield c, jobs


def job_with(jobs, body):
    return next(job for job, fields in jobs.items() if fields["body"] == body)


def has_jobs(c, ids, jobs):
    with c.client() as client:
        same_jobs(read_jobs(client, ids), jobs, EVERYTHING)


def a_corrupt_body_costs_one_job(options):
    with stopped_cluster(options) as (c, jobs):
        corrupt(c.data["n1"] / "state", b"the stored victim")
        is_refused_without_salvage(c)
        ids, victim = list(jobs), job_with(jobs, b"the stored victim")
        report = salvage(c, 1)
        equal([line.split(": ")[1] for line in report.splitlines() if line.startswith("lost")],
              [f"job {victim} in tube default"], "lost jobs")
        del jobs[victim]
        has_jobs(c, ids, jobs)


def a_corrupt_entry_that_was_applied_costs_nothing(options):
    with stopped_cluster(options) as (c, jobs):
        corrupt(c.data["n1"] / "raft", b"the logged victim")
        is_refused_without_salvage(c)
        check("lost" not in salvage(c, 0), "a loss is reported")
        has_jobs(c, jobs, jobs)


def a_complete_log_replaces_a_lost_database(options):
    with stopped_cluster(options, young=True) as (c, jobs):
        (c.data["n1"] / "state/db/data.mdb").unlink()
        is_refused_without_salvage(c)
        check("repaired" in salvage(c, 0), "the repair is not reported")
        has_jobs(c, jobs, jobs)


def puts_behind_a_gap_are_buried(options):
    with stopped_cluster(options) as (c, jobs):
        state = c.data["n1"] / "state"
        shutil.copytree(state, c.dir / "earlier")
        c.start_all()
        with c.client() as client:
            client.use("orders")
            jobs |= read_jobs(client, [client.put(b"before the gap")])
            client.put(b"in the gap")
            last = [client.put(b"behind the gap %d" % i, pri=i) for i in range(5)][-1]
        c.stop_all()
        shutil.rmtree(state)
        (c.dir / "earlier").rename(state)  # the new jobs are now only in the log
        corrupt(c.data["n1"] / "raft", b"in the gap")
        is_refused_without_salvage(c)
        report = salvage(c, 1)
        check("lost: log entries" in report, report)
        has_jobs(c, [*jobs, *range(last - 5, last + 1)], jobs)
        buried = [int(line.split()[2]) for line in report.splitlines() if line.startswith("buried")]
        with c.client() as client:
            equal([(j["tube"], j["state"], int(j["pri"]), j["body"]) for j in read_jobs(client, buried).values()],
                  [("orders", "buried", i, b"behind the gap %d" % i) for i in range(5)], "the rescued jobs")
            check(last < min(buried) and max(buried) < client.put(b"new"), "an id is used again")


def loads_behind_a_gap_are_buried(options):
    with Cluster(options, "loads", nodes=1) as c:
        with c.client() as client:
            client.use("orders")
            ids = [client.put(b"loaded %d" % i, pri=i) for i in range(3)]
            c.tool("backup", "backup", c.via_nodes)
            for job in ids:
                client.delete(job)
            client.put(b"in the gap")
            until("feature level 3", 60, lambda: client.ask("coolbeans-source 1", ".*")[0] == "NOT_FOUND")
            c.tool("restore", "backup", "--add", c.via_nodes)
        c.stop_all()
        (c.data["n1"] / "state/db/data.mdb").unlink()
        corrupt(c.data["n1"] / "raft", b"in the gap")
        buried = [int(line.split()[2]) for line in salvage(c, 1).splitlines() if "loaded in entry" in line]
        with c.client() as client:
            equal([(j["tube"], j["state"], int(j["pri"]), j["body"]) for j in read_jobs(client, buried).values()],
                  [("orders", "buried", i, b"loaded %d" % i) for i in range(3)], "the rescued jobs")


def is_leaf_with(page, text):
    """The unused middle of an LMDB page can hold bytes of another page. Its end is stored at offset 14."""
    return page[10] == 2 and text in page[int.from_bytes(page[14:16], "little"):]


def a_lost_page_costs_only_its_jobs(options):
    with stopped_cluster(options) as (c, jobs):
        file = c.data["n1"] / "state/db/data.mdb"
        data = file.read_bytes()
        pages = [data[at:at + PAGE] for at in range(0, len(data), PAGE)]
        victim = b"the stored victim"
        file.write_bytes(b"".join(bytes(PAGE) if is_leaf_with(page, victim) else page for page in pages))
        is_refused_without_salvage(c)
        report = salvage(c, 1)
        check("records are missing" in report and "job ids" in report, report)
        with c.client() as client:
            found = read_jobs(client, jobs)
        check(len(jobs) - 40 < len(found) < len(jobs), f"{len(found)} of {len(jobs)} jobs are left")
        exact = {job: fields for job, fields in found.items() if f"buried: job {job} " not in report}
        same_jobs(exact, {job: jobs[job] for job in exact}, EVERYTHING)
        check(len(exact) >= len(found) - 1, report)


if __name__ == "__main__":
    testing.main([a_corrupt_body_costs_one_job, a_corrupt_entry_that_was_applied_costs_nothing,
                  a_complete_log_replaces_a_lost_database, puts_behind_a_gap_are_buried,
                  loads_behind_a_gap_are_buried, a_lost_page_costs_only_its_jobs],
                 testing.parse(testing.parser(__doc__)))
