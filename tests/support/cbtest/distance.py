"""Adds the round trips of a cloud to a cluster. Unlike cbtest.lab it needs no root."""

import asyncio
import contextlib
import functools
import selectors
import sys

from cbtest.beanstalk import parse_address
from cbtest.ports import free_address


def relay(cluster, name, outer, inner, *round_trips_s):
    """Forwards the port `outer` to `inner`, and for each further round trip the next port."""
    cluster.spawn(f"relay-{name}", sys.executable, "-m", __name__, outer, inner, *(s / 2 for s in round_trips_s))


def start_far_apart(cluster, round_trip_s, proxy_round_trip_s=0):
    """Starts a Cluster(start=False) with a relay in front of each node."""
    for name in cluster.names:
        inner = free_address()
        cluster.args[name] += ["--listen", inner]
        relay(cluster, name, cluster.grpc[name], inner, proxy_round_trip_s, round_trip_s)
    cluster.start_all()


async def _carry(reader, writer, delay_s):
    loop = asyncio.get_running_loop()
    with contextlib.suppress(OSError):
        while data := await reader.read(1 << 20):
            loop.call_later(delay_s, writer.write, data)
    loop.call_later(delay_s, writer.close)


async def _join(host, port, delay_s, reader, writer):
    try:
        far_reader, far_writer = await asyncio.open_connection(host, port)
    except OSError:
        writer.close()
        return
    await asyncio.gather(_carry(reader, far_writer, delay_s), _carry(far_reader, writer, delay_s))


async def _relay(outer, inner, *one_way_s):
    (host, port), (_, to) = parse_address(outer), parse_address(inner)
    for offset, delay_s in enumerate(map(float, one_way_s)):
        await asyncio.start_server(functools.partial(_join, host, to + offset, delay_s), host, port + offset)
    await asyncio.Future()


if __name__ == "__main__":
    # epoll would round each delay up to a millisecond.
    asyncio.SelectorEventLoop(selectors.SelectSelector()).run_until_complete(_relay(*sys.argv[1:]))
