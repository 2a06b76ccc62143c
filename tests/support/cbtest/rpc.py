"""Raw gRPC to a node: messages as bytes, so that malformed ones can be sent, and a reader of Status.

The only module here that needs more than the standard library (python3-grpcio)."""

import re

import grpc

from cbtest import ROOT

METHODS = [f"{service}/{method}" for proto in (ROOT / "proto").glob("*.proto")
           for service, body in re.findall(r"^service (\w+) \{(.*?)^\}", proto.read_text(), re.M | re.S)
           for method in re.findall(r"^ *rpc (\w+)", body, re.M)]
CLUSTER_STATUS = "/coolbeans.v1.Cluster/Status"
ADMIN_APPLY = "/coolbeans.v1.Admin/Apply"
SESSION = "/coolbeans.v1.Queue/Session"
# Connect directly, and retry soon while a node starts.
OPTIONS = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1),
           ("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 200)]


def varint(value):
    out = bytearray()
    while value >= 0x80:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def field(number, value):
    """A number or bytes as a field of a message."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def fields(data):
    """[(number, int or bytes)] of a message; ValueError when it is none."""
    found, at = [], 0

    def read():
        nonlocal at
        value = shift = 0
        while True:
            if at >= len(data):
                raise ValueError("the message ends within a field")
            byte = data[at]
            at += 1
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value

    while at < len(data):
        key = read()
        if key & 7 == 0:
            found.append((key >> 3, read()))
        elif key & 7 == 2:
            length = read()
            found.append((key >> 3, bytes(data[at:at + length])))
            at += length
        else:
            raise ValueError(f"wire type {key & 7}")
    return found


NUMBERS = {2: "id", 4: "term", 5: "leader", 6: "commit", 7: "applied", 13: "serving", 14: "durable", 23: "level"}
TEXTS = {28: "problem", 29: "trouble"}
MEMBER_FIELD, COUNTER_FIELD = 12, 15


def read_status(reply):
    """Numbers of proto/cluster.proto's StatusReply, its counters as a dictionary, and names of members."""
    result = {name: 0 for name in NUMBERS.values()} | {"counters": {}, "problem": "", "trouble": ""}
    result |= {"voters": [], "unhealthy": []}
    for number, value in fields(reply):
        if number in NUMBERS:
            result[NUMBERS[number]] = value
        elif number in TEXTS:
            result[TEXTS[number]] = value.decode()
        elif number == MEMBER_FIELD:
            member = dict(fields(value))
            result["voters"] += [member[2].decode()] if member.get(5) == b"voter" else []
            result["unhealthy"] += [member[2].decode()] if 6 in member else []
        elif number == COUNTER_FIELD:
            counter = dict(fields(value))
            result["counters"][counter[1].decode()] = counter.get(2, 0)
    return result


def status(address, credentials=None):
    """Over a connection of its own, which may take a while; Asker keeps one."""
    with Asker(address, credentials) as asker:
        return asker.status(wait=True)


def call(address, path, request):
    """Makes one unary call without TLS, and returns the reply's bytes."""
    with grpc.insecure_channel(address, OPTIONS) as channel:
        return channel.unary_unary(path)(request, timeout=30)


class Asker:
    """Asks one node again and again, so that the time of an answer is that of the node."""

    def __init__(self, address, credentials=None):
        self.channel = (grpc.secure_channel(address, credentials, OPTIONS) if credentials
                        else grpc.insecure_channel(address, OPTIONS))
        self.call = self.channel.unary_unary(CLUSTER_STATUS)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.channel.close()

    def status(self, seconds=5, wait=False):
        return read_status(self.call(b"", timeout=seconds, wait_for_ready=wait))


def send_session(address, messages):
    """Sends the byte strings on one Session stream; (status name, its text, replies)."""
    replies = []
    with grpc.insecure_channel(address, OPTIONS) as channel:
        call = channel.stream_stream(SESSION)(iter(messages), timeout=10, wait_for_ready=True)
        try:
            for reply in call:
                replies.append(reply)
        except grpc.RpcError:
            pass  # code() has it
        return call.code().name, call.details(), replies
