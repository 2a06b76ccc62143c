#!/usr/bin/env python3
"""A file that cannot be read is not replaced, but an optional or corrupt one stops no command."""

import os

from cbtest import testing
from cbtest.cluster import PATIENCE_S, Cluster
from cbtest.testing import check, equal, until

# Root obeys permissions without these capabilities.
AS_A_USER = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"] * (os.geteuid() == 0)
NODE = "n1=127.0.0.1:12010"


def backup_keeps_what_it_cannot_read(options):
    with Cluster(options, "keeps", nodes=1) as c, c.client() as client:
        file = c.dir / "jobs.backup"
        client.put(b"x")
        c.tool("backup", file, c.via_nodes)
        good = file.read_bytes()
        later = good[:8] + bytes([200]) + good[9:]
        for text, mode in (good, 0), (later, 0o600):
            file.write_bytes(text)
            file.chmod(mode)
            c.tool.refuses("--overwrite", "backup", file, c.via_nodes, prefix=AS_A_USER)
            file.chmod(0o600)
            equal(file.read_bytes(), text, "the file")
            file.chmod(mode)
            c.tool("backup", file, c.via_nodes, "--overwrite", prefix=AS_A_USER)
            c.tool("verify", file)


def backup_replaces_what_is_corrupt(options):
    with Cluster(options, "replaces", nodes=1) as c, c.client() as client:
        file = c.dir / "jobs.backup"
        client.put(b"x")
        file.symlink_to("nowhere")
        c.tool("backup", file, c.via_nodes)
        good = file.read_bytes()
        for text in good, b"", b"no backup at all", good[:30], good[:8] + b"\xff" * 4 + good[12:]:
            file.write_bytes(text)
            c.tool("backup", file, c.via_nodes)
            c.tool("verify", file)
        file.write_bytes(b"")
        file.chmod(0o200)
        c.tool("backup", file, c.via_nodes, prefix=AS_A_USER)
        c.tool("verify", file)
        c.tool("verify", "-", feed=c.tool("backup", "/dev/stdout", c.via_nodes, binary=True).stdout)


def a_home_without_access_stops_nothing(options):
    with Cluster(options, "home", nodes=1) as c:
        (c.dir / "closed").mkdir(0)
        (c.dir / "loop").symlink_to("loop")
        for home in c.dir / "closed", c.dir / "loop", "/dev/null":
            c.tool.using(HOME=home, XDG_STATE_HOME="")("tubes", c.via_proxy, identity="", prefix=AS_A_USER)
        (c.dir / "closed").rmdir()


def install_keeps_an_identity_that_it_cannot_read(options):
    with Cluster(options, "install", start=False) as c:
        c.tool("cluster", "new", "prod", "--dir", "ca", NODE)
        words = "install", "ca/n1.bundle", "--root", c.dir, "--force"
        c.tool(*words, "--fresh")
        identity = c.dir / "etc/coolbeans/tls/proxy/identity.pem"
        inode = identity.stat().st_ino
        identity.chmod(0)
        c.tool.refuses(str(identity), *words, prefix=AS_A_USER)
        equal(identity.stat().st_ino, inode, "the identity's inode")
        identity.rename(c.dir / "old.pem")
        c.tool(*words, prefix=AS_A_USER)
        check(identity.exists(), "the bundle has not repaired the identity")


def install_leaves_old_data_to_its_owner(options):
    with Cluster(options, "owner", nodes=1) as c:
        c.stop_all()
        data, owner = c.data["n1"], os.geteuid() or 65534
        for path in data, *data.rglob("*"):
            os.lchown(path, owner, -1)
        c.tool("cluster", "new", "prod", "--dir", "ca", NODE)
        (c.dir / "etc/coolbeans").mkdir(parents=True)
        (c.dir / "etc/coolbeans/node.conf").write_text(f"data-dir = {data}\n")
        c.tool("install", "ca/n1.bundle", "--root", c.dir, "--fresh", "--yes")
        equal([path.stat().st_uid for path in data.glob("aside.*")], [owner], "the owner of the old data")


def a_proxy_saves_its_state_once_it_can(options):
    with Cluster(options, "proxy", nodes=1, start=False) as c:
        folder = c.dir / "state"
        file = folder / "proxy.state"
        folder.mkdir(0o500)
        c.args["p1"], c.prefix["p1"] = ["--state-dir", folder], AS_A_USER

        def wait_until_saved():
            until("the state", PATIENCE_S, lambda: file.exists() and c.grpc["n1"] in file.read_text())
        with c.start_all().client() as client:
            client.put(b"x")
        folder.chmod(0o700)
        wait_until_saved()
        equal(len(c.lines("p1", "proxy.state ")), 1, "the number of warnings")
        c.stop("p1")
        text = file.read_text()
        file.chmod(0)
        c.start("p1")
        wait_until_saved()
        (folder / "proxy.state.unreadable").chmod(0o600)
        equal((folder / "proxy.state.unreadable").read_text(), text, "the previous state")


if __name__ == "__main__":
    testing.main([backup_keeps_what_it_cannot_read, backup_replaces_what_is_corrupt,
                  a_home_without_access_stops_nothing, install_keeps_an_identity_that_it_cannot_read,
                  install_leaves_old_data_to_its_owner, a_proxy_saves_its_state_once_it_can])
