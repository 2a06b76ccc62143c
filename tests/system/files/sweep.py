#!/usr/bin/env python3
"""After a kill or an EIO at any file call of the tool, the deployment's scripts, the history or the proxy's state,
what existed before is intact, an incomplete result did not exit with 0, and a second run finishes the job.

To add a command, prepare its files in `s.dir`, and call `s.command` with a check of its result.
"""

import concurrent.futures
import contextlib
import io
import itertools
import os
import random
import re
import shutil
import subprocess
import textwrap

import read_backup
from cbtest import testing
from cbtest.beanstalk import parse_address
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.ports import free_address
from cbtest.testing import ROOT, check, equal, until
from faults import Sweep, contents, copy, is_kill

NODES = [f"n{i}=127.0.0.1:{12000 + 10 * i}" for i in (1, 2, 3)]


@contextlib.contextmanager
def sweep(options, name, **how):
    """Yields a cluster of one, and a sweep in its folder."""
    with Cluster(options, name, "--reserve-space", 0, **{"nodes": 1, **how}) as c, Sweep(c) as s:
        yield c, s


def put_jobs(client, count, size=300):
    """Returns {id: body}. Some bodies are larger than a stream's buffer."""
    bodies = [random.randbytes(size if i % 20 else 20000) for i in range(count)]
    return {client.put(body): body for body in bodies}


def jobs_in(backup):
    try:
        return {job["id"]: job["body"] for job in read_backup.jobs(io.BytesIO(backup))}
    except (Exception, SystemExit) as error:
        raise testing.Failure(f"the backup is invalid: {error}") from None


def saved_jobs(c, *source):
    return jobs_in(c.tool("backup", "-", "--rate", "1g", *source, binary=True).stdout)


def same(got, wanted):
    check(got == wanted, f"{len(got)} jobs differ from the {len(wanted)} expected ones")


def has_jobs(c, data, jobs):
    same(saved_jobs(c, "--data-dir", data), jobs)


def file_has(path, *choices):
    check(path.exists() and jobs_in(path.read_bytes()) in choices, f"{path} is missing, or has other jobs")


def finish_jobs(c, count, size):
    """Returns the ids of jobs that the history has recorded."""
    c.tool("policy", "set", "*", "keep=1h", "--yes", c.via_nodes)
    with c.client() as client:
        ids = set(put_jobs(client, count, size))
        list(client.pipelined(b"delete %d" % job for job in ids))
    until("the records", PATIENCE_S, lambda: finished(c) >= ids)
    return ids


def finished(c):
    done = c.tool("jobs", "--finished", "--limit", 0, "--json", c.via_nodes, code=None)
    return {int(job) for job in re.findall(r'"id": ?(\d+)', done.stdout)}


def stopped_node(c, target):
    """Kills the cluster, copies a node's directory with a history to `target`, and returns its jobs."""
    finish_jobs(c, 1, 10)
    with c.client() as client:
        jobs = put_jobs(client, 40)
    c.wait_caught_up()
    c.kill(*c.process)
    (c.data["n1"] / "ballast").unlink(missing_ok=True)
    copy(c.data["n1"], target)
    return jobs


def start_again_empty(c):
    c.kill(*c.process)
    shutil.rmtree(c.data["n1"])
    c.start_all()


def the_only(paths):
    paths = list(paths)
    equal(len(paths), 1, f"the number of {paths}")
    return paths[0]


# ---- backups ----

def backup(options):
    with sweep(options, "backup") as (c, s):
        file = s.dir / "jobs.backup"
        words = ["backup", file, c.via_nodes]
        with c.client() as client:
            first = put_jobs(client, 40)
            s.command("first backup", words, lambda: file_has(file, first),
                      lambda: not file.exists() or file_has(file, first))
            both = first | put_jobs(client, 5)
        file.rename(s.dir / "target")
        file.symlink_to("target")
        s.command("backup over an older one", words, lambda: file_has(s.dir / "target", both),
                  lambda: file_has(file, first, both))
        start_again_empty(c)
        s.refusal("backup over another cluster's", words)


def offline_backup_and_export(options):
    with sweep(options, "export") as (c, s):
        data, file, binlog = s.dir / "data", s.dir / "jobs.backup", s.dir / "binlog"
        jobs = stopped_node(c, data)
        s.command("backup of a directory", ["backup", file, "--data-dir", data], lambda: file_has(file, jobs),
                  lambda: has_jobs(c, data, jobs))
        shutil.rmtree(data)

        def is_exported():
            shutil.rmtree(c.dir / "imported", ignore_errors=True)
            c.tool("import", binlog, "--data-dir", c.dir / "imported", "--as", NODES[0])
            has_jobs(c, c.dir / "imported", jobs)
        s.command("export", ["export", binlog, "--from", file], is_exported, TMPDIR=s.dir)
        (binlog / "binlog.1").write_bytes(b"the last copy")
        s.refusal("export over a binlog", ["export", binlog, "--from", file])


def restore_and_import(options):
    with sweep(options, "restore") as (c, s):
        data, file, binlog, ids = (s.dir / name for name in ("data", "jobs.backup", "binlog", "ids"))
        with c.client() as client:
            jobs = put_jobs(client, 40)
        c.tool("backup", file, c.via_nodes)
        c.tool("export", binlog, "--from", file)
        names = (f"run{n}" for n in itertools.count())
        for verb, source in ("restore", file), ("import", binlog):
            run = [next(names)]

            def is_loaded():
                """Also empties the cluster, and names the next trial's load."""
                try:
                    lines = ids.read_text().splitlines()
                    same(saved_jobs(c, c.via_nodes), {int(new): jobs[int(old)] for old, new in map(str.split, lines)})
                    equal(len(lines), len(jobs), "the lines of the id map")
                finally:
                    c.tool("clear", "default", "--yes", c.via_nodes)
                    run[0] = next(names)
            c.tool("clear", "default", "--yes", c.via_nodes)
            s.command(verb, lambda: [verb, source, c.via_nodes, "--id-map", ids, "--again", run[0], "--yes"], is_loaded,
                      TMPDIR=s.dir)
            ids.unlink()
        s.refusal("id map over the source", ["restore", file, c.via_nodes, "--id-map", file, "--yes"])
        s.command("restore into a directory", ["restore", file, "--data-dir", data, "--as", NODES[0]],
                  lambda: has_jobs(c, data, jobs))


# ---- a stopped node ----

def recover(options, *flags):
    with sweep(options, "recover", nodes=3) as (c, s):
        data = s.dir / "data"
        jobs = stopped_node(c, data)

        def is_recovered():
            has_jobs(c, data, jobs)
            has_jobs(c, the_only(data.glob("before-recover-*")), jobs)
            the_only(data.rglob("jobs.db"))
        s.command(" ".join(["recover", *flags]), ["recover", "--data-dir", data, "--yes", *flags], is_recovered)
        if not flags:
            s.command("recover again", ["recover", "--data-dir", data, "--yes"], is_recovered)


def salvage(options):
    recover(options, "--salvage")


def is_set_aside(c, data, places, jobs):
    equal([name for name in ("state", "raft", "unfinished") if (data / name).exists()], [], "what stayed")
    has_jobs(c, the_only(places), jobs)


def set_aside(options):
    with sweep(options, "set-aside") as (c, s):
        data = s.dir / "data"
        jobs = stopped_node(c, data)
        s.command("set-aside", ["set-aside", "n1", "--data-dir", data],
                  lambda: is_set_aside(c, data, data.glob("aside.*"), jobs))


# ---- certificates ----

def keys_in(folder):
    return {name for name, text in contents(folder).items() if b"PRIVATE KEY" in text}


def authority(options):
    with sweep(options, "authority", start=False) as (c, s):
        ca, holders = s.dir / "ca", ["n1", "n2", "n3", "admin"]

        def is_consistent():
            files = contents(ca)
            for name in holders:
                check(files["ca.crt"] in files.get(f"{name}.bundle", b""), f"the CA has not signed {name}.bundle")
                check(name.encode() in files["holders.conf"], f"holders.conf lacks {name}")

        def has_issued(*more):
            is_consistent()
            equal(keys_in(ca), {"ca.key", *(f"{name}.bundle" for name in (*holders, *more))}, "the files with keys")
            check(all(name in (ca / "holders.conf").read_text() for name in more), f"holders.conf lacks {more}")

        new = ["cluster", "new", "prod", "--dir", ca, *NODES]
        s.command("cluster new", new, has_issued)
        s.refusal("cluster new over a CA", new)
        old = contents(ca)

        def is_renewed():
            has_issued()
            equal([name for name, text in contents(ca).items() if name.endswith(".bundle") and text == old[name]], [],
                  "the old bundles")
        s.command("cluster renew", ["cluster", "renew", "--dir", ca], is_renewed, is_consistent)
        s.command("cluster bundle", ["cluster", "bundle", "--dir", ca, "operator", "eve"], lambda: has_issued("eve"),
                  is_consistent)
        s.command("cluster revoke", ["cluster", "revoke", "--dir", ca, "eve"],
                  lambda: check("revoked = eve" in (ca / "holders.conf").read_text() and (ca / "revoked.crl").exists(),
                                "eve is not revoked"), is_consistent)


def sweep_install(c, s, name, file, *flags, then=lambda: None):
    """The configuration must end as it does without a fault, with no further file."""
    words, wanted = ["install", file, "--root", s.dir, *flags], {}

    def is_installed():
        got = contents(s.dir / "etc")
        wanted.update({} if wanted else got)
        equal([path for path in got | wanted if got.get(path) != wanted.get(path)], [], "the files that differ")
        then()
    s.command(name, words, is_installed)


def append(path, line):
    with path.open("a") as file:
        print(line, file=file)


def install(options):
    with sweep(options, "install") as (c, s):
        ca, other, data = c.dir / "ca", c.dir / "other", s.dir / "var/lib/coolbeans/node"
        for folder in ca, other:
            c.tool("cluster", "new", "prod", "--dir", folder, *NODES)
        sweep_install(c, s, "first install", ca / "n1.bundle")
        append(s.dir / "etc/coolbeans/node.conf", "max-bytes = 20g")
        append(s.dir / "etc/coolbeans/proxy.conf", "max-job-size = 100000")
        data.parent.mkdir(parents=True)
        stopped_node(c, data)

        def has_kept_data():
            check((data / "raft").exists(), "the node's data has moved")
        c.tool("cluster", "renew", "--dir", ca)
        c.tool("cluster", "revoke", "--dir", ca, "admin")
        sweep_install(c, s, "install of a list", ca / "revoked.crl", "--force", then=has_kept_data)
        sweep_install(c, s, "install of an older bundle", ca / "n1.bundle", "--force", then=has_kept_data)
        s.refusal("install of another CA's bundle", ["install", other / "n1.bundle", "--root", s.dir])


def install_fresh(options):
    for is_chosen in False, True:
        with sweep(options, "fresh") as (c, s):
            data = s.dir / ("ssd" if is_chosen else "var/lib/coolbeans/node")
            for name in "old", "new":
                c.tool("cluster", "new", name, "--dir", c.dir / name, *NODES)
            c.tool("install", c.dir / "old/n1.bundle", "--root", s.dir)
            if is_chosen:
                append(s.dir / "etc/coolbeans/node.conf", f"data-dir = {data}")
            data.parent.mkdir(parents=True, exist_ok=True)
            jobs = stopped_node(c, data)
            sweep_install(c, s, "install --fresh" + " with a data-dir" * is_chosen, c.dir / "new/n1.bundle", "--fresh",
                          "--yes", then=lambda: is_set_aside(
                              c, data, [*data.glob("aside.*"), *data.parent.glob("node.*")], jobs))


def install_for_a_user(options):
    with sweep(options, "user", start=False) as (c, s):
        for name in "old", "new":
            c.tool("cluster", "new", name, "--dir", c.dir / name, *NODES)
        c.tool.using(HOME=s.dir)("install", c.dir / "old/admin.bundle")
        old = set(contents(s.dir).values())

        def has_old():
            check(old <= set(contents(s.dir).values()), "the previous identity is lost")

        def has_both():
            has_old()
            equal(len(keys_in(s.dir)), 2, "the number of files with keys")
            check((c.dir / "new/ca.crt").read_text() in (s.dir / ".config/coolbeans/identity.pem").read_text(),
                  "the identity is not the new one")
        s.command("install for a user", ["install", c.dir / "new/admin.bundle"], has_both, has_old, HOME=s.dir)


# ---- scripts ----

def shell(c, s, script, *arguments):
    """Returns a function that runs the script."""
    env = s.env | {"PATH": f"{c.bin}:{os.environ['PATH']}", "COOLBEANS_IDENTITY": "none"}
    return lambda: subprocess.run(["/bin/sh", "-ec", script, *arguments], env=env, capture_output=True,
                                  text=True, cwd=c.dir, check=False)


def helm_rotation(options):
    with sweep(options, "helm") as (c, s):
        chart = (ROOT / "deploy/helm/coolbeans/templates/backup.yaml").read_text()
        script = textwrap.dedent(re.search(r"- \|\n(.*?)\n +env:", chart, re.S)[1])
        for text, ours in {"/backups/{{ $name }}": str(s.dir), "--timeout 30s": c.via_nodes, "%SZ": "%S%NZ",
                           "{{ add1 .Values.backup.keep }}": "3"}.items():
            check(text in script, f"the script lacks {text}")
            script = script.replace(text, ours)
        run = shell(c, s, script)

        def backups(pattern="*.backup"):
            return {path.name for path in s.dir.glob(pattern)}

        def run_until_rotated():
            """Two backups are kept, so a wrong state shows after two more."""
            for _ in range(2):
                equal(run().returncode, 0, "the status of a later run")
            equal(len(backups()), 2, "the number of backups")

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            runs = [pool.submit(run) for _ in range(4)]
        equal([done.result().returncode for done in runs], [0] * 4, "the statuses of runs at the same time")
        run_until_rotated()
        old = backups()

        def has_rotated():
            check(max(old) in backups() or len(backups() - old) >= 2, "the newest backup is lost")
            check(backups() - old, "there is no new backup")
            run_until_rotated()
            equal(backups("*/*.backup"), set(), "the backups that are never rotated")
        s.program("Helm's rotation", run, has_rotated, lambda: check(max(old) in backups(), "the newest is lost"))
        old, folder = backups(), "cluster-" + (s.dir / ".cluster").read_text().strip()
        start_again_empty(c)

        def has_kept_old():
            check(backups() - old, "there is no new backup")
            run_until_rotated()
            equal(backups(f"{folder}/*.backup"), old, "the old cluster's backups")
        s.program("Helm's rotation after a new cluster", run, has_kept_old)


def package_configuration(options):
    with sweep(options, "packages", start=False) as (c, s):
        for daemon in "node", "proxy":
            script = (ROOT / f"deploy/debian/coolbeans-{daemon}.postinst").read_text()
            script = script.replace("/usr/share/coolbeans-proxy", str(ROOT / "deploy/debian/helpers"))
            script = re.sub(r"(?<=[ =])/(etc|run)/", rf"{s.dir}/\1/", script)
            conf = s.dir / f"etc/coolbeans/{daemon}.conf"
            conf.parent.mkdir(parents=True, exist_ok=True)
            conf.write_text("name = mine\n")

            def is_kept():
                equal(conf.read_text(), "name = mine\n", conf.name)
            s.program(f"the {daemon} package", shell(c, s, script, "postinst", "configure"), is_kept, is_kept)


# ---- the daemons ----

def history(options):
    with sweep(options, "history", start=False) as (c, s):
        c.data["n1"] = s.dir / "data"
        s.root = c.data["n1"] / "history"
        c.start_all()
        ids = finish_jobs(c, 1000, 3000)  # more than SQLite's cache
        c.kill(*c.process)
        (c.data["n1"] / "ballast").unlink(missing_ok=True)
        c.env["n1"] = s.env

        def has_all_records():
            return c.lines("n1", "history.restarted") or not c.is_alive("n1") or (
                (status := c.status("n1")) and status["serving"] and finished(c) >= ids)

        def trial(point):
            (c.dir / "n1.log").unlink()
            try:
                with s.fault(point):
                    c.start("n1")
                    until("the records", PATIENCE_S, has_all_records)
                    c.process["n1"].terminate()  # so that it writes the log into the file
                    status = c.process["n1"].wait(PATIENCE_S)
                check(status == 0 or is_kill(point), f"the node exited with {status}")
                c.start("n1")
                until("the records after a restart", PATIENCE_S, has_all_records)
                check(c.is_alive("n1"), "the node does not start")
                equal(c.lines("n1", "history.restarted"), [], "the deletions of the history")
            finally:
                c.kill("n1")
        s.each("history", trial)


def proxy_state(options):
    with sweep(options, "proxy", proxies=0) as (c, s):
        file = s.dir / "state/proxy.state"
        host, port = parse_address(free_address())

        def saved(key):
            return set(re.findall(rf"^{key} (.*)", file.read_text(), re.M)) if file.exists() else set()

        def start():
            (c.dir / "proxy.log").unlink(missing_ok=True)
            c.spawn("proxy", "coolbeans-proxy", "--nodes", c.grpc["n1"], "-l", host, "-p", port,
                    "--state-dir", file.parent, env=s.env)
            until("the saved members", PATIENCE_S, lambda: not c.is_alive("proxy") or (
                c.lines("proxy", "upstream.attached") and saved("member") == set(c.grpc.values())))

        def trial(point):
            name = saved("name")
            try:
                with s.fault(point):
                    start()
                    c.process["proxy"].terminate()
                    status = c.process["proxy"].wait(PATIENCE_S)
                check(len(c.lines("proxy", "proxy.state ")) <= 1, "the fault was logged twice")
                if status != 0:
                    check(is_kill(point), f"the proxy exited with {status}")
                    start()
                equal(saved("member"), set(c.grpc.values()), "the saved members")
                equal(saved("name"), name or saved("name"), "the saved name")
            finally:
                c.kill("proxy")
        s.each("a proxy's first start", trial)
        c.grow("n2")
        s.each("a proxy learns of a member", trial)


if __name__ == "__main__":
    testing.main([backup, offline_backup_and_export, restore_and_import, recover, salvage, set_aside, authority,
                  install, install_fresh, install_for_a_user, helm_rotation, package_configuration, history,
                  proxy_state])
