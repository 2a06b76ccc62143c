#!/usr/bin/env python3
"""A gRPC client with default settings can use reflection, find the leader and list large jobs."""

import grpc
from cbtest import lab
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until


def text(number, value):
    """Encodes a protobuf string field of less than 128 bytes."""
    return bytes([number << 3 | 2, len(value)]) + value


def check_reflection(channel, version):
    call = channel.stream_stream(f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo")
    cases = {
        text(7, b""): text(1, text(1, b"coolbeans.v1.Jobs")),
        text(4, b"coolbeans.v1.Jobs.ListJobs"): b"jobs.proto",
        text(3, b"queue.proto"): b"WatchRequest",
        text(4, b"coolbeans.v1.Jobsx"): b"no such",
        text(4, b"coolbeans.v1.StatusReply"): b"cluster.proto",
        text(6, b"coolbeans.v1.Request"): b"no such",
    }
    for (request, expected), reply in zip(cases.items(), call(iter(cases), timeout=30), strict=True):
        check(expected in reply, f"the reply to {request} lacks {expected}")
    equal(call(iter([b"\x22\x7f"]), timeout=30).code(), grpc.StatusCode.INVALID_ARGUMENT, "a truncated request")


def stock_client(net):
    c = Cluster(net, "stock", hosts=net.hosts(), proxy_args=("-z", 4194304)).start_all()
    client = c.client()
    client.put(b"a" * 900_000)
    client.put(b"b" * 3_500_000)
    channels = {a: grpc.insecure_channel(a, [("grpc.enable_http_proxy", 0)]) for a in c.grpc.values()}
    for version, channel in zip(("v1", "v1alpha"), channels.values()):
        check_reflection(channel, version)
    query = text(2, b"default") + bytes([7 << 3]) + b"\x80\x80\x80\x02"  # tube; body_bytes = 4 MiB

    def leader_according_to(address):
        try:
            page = channels[address].unary_unary("/coolbeans.v1.Jobs/ListJobs")(query, timeout=30)
        except grpc.RpcError as error:
            equal(error.details(), "not the leader", "the error")
            return dict(error.trailing_metadata()).get("cb-leader")
        check(b"a" * 900_000 in page, "the first job is missing")
        return address

    until("all name one leader", 30, lambda: set(map(leader_according_to, channels)) in [{a} for a in channels])


lab.main([stock_client])
