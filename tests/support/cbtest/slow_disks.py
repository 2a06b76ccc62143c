"""Slows down or hangs the durable writes of a cluster's processes, with slow_disk.so."""

from cbtest.testing import check

HUNG = 255


def _preload(cluster, binaries, name, setting):
    library = binaries.parent / "tests/slow_disk.so"
    check(library.exists(), f"{library} is missing; build the tests")
    cluster.prefix[name] = ["env", f"LD_PRELOAD={library}", setting, "ASAN_OPTIONS=verify_asan_link_order=0"]


def slow_down_syncs(cluster, binaries, seconds, names=None):
    """Applies to the nodes, or to the processes with these names, from their next start."""
    for name in names or cluster.names:
        _preload(cluster, binaries, name, f"SLOW_DISK_US={round(1e6 * seconds)}")


def make_slowable(cluster, *names):
    """Lets `slow` act on these nodes, or on all, from their next start. Returns the cluster."""
    for name in names or cluster.names:
        (cluster.dir / f"{name}.speed").write_bytes(bytes(3))
        _preload(cluster, cluster.bin, name, f"SLOW_DISK={cluster.dir}/{name}.speed")
    return cluster


def slow(cluster, name, log=1, database=1, added_s=0):
    """Multiplies the duration of the node's writes, and adds to it in tenths of a second."""
    with (cluster.dir / f"{name}.speed").open("r+b") as f:
        f.write(bytes([log, database, round(10 * added_s)]))
