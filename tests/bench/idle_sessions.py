#!/usr/bin/env python3
"""Keeps sessions open at a leader, as idle proxies do: each sends one heartbeat a second.

    tests/run tests/bench/idle_sessions.py HOST:PORT COUNT

The sessions share a few connections, so the leader is spared the HTTP/2 pings of real proxies.
"""

import asyncio
import itertools
import sys

import grpc

from cbtest.rpc import OPTIONS, SESSION, field

SESSIONS_PER_CONNECTION = 100


async def keep_session(channel, number, phase_s):
    await asyncio.sleep(phase_s)  # spreads the heartbeats evenly
    call = channel.stream_stream(SESSION)()
    attach = field(1, 1) + field(2, b"idle-%d" % number) + field(3, 1) + field(4, 1) + field(7, 1)
    await call.write(field(1, 1) + field(2, attach))
    await call.read()
    print("attached", flush=True)
    for seq in itertools.count(2):
        await call.write(field(1, seq) + field(7, int(seq == 2)))
        await call.read()
        await asyncio.sleep(1)  # the heartbeat's interval


async def main(address, count):
    channels = [grpc.aio.insecure_channel(address, OPTIONS) for _ in range(0, count, SESSIONS_PER_CONNECTION)]
    await asyncio.gather(*(keep_session(channels[i % len(channels)], i, i / count) for i in range(count)))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], int(sys.argv[2])))
