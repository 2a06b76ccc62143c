#!/usr/bin/python3
"""usage: compact.py NAME HOST:PORT. Asks one member to compact, even without a leader. Exits 0 if it agrees."""

import sys

from cbtest import rpc

OP_COMPACT, RESULT_DONE = 5, 1

if __name__ == "__main__":
    name, address = sys.argv[1:]
    with rpc.grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]) as channel:
        change = channel.unary_unary("/coolbeans.v1.Cluster/Change")
        reply = dict(rpc.fields(change(rpc.field(1, OP_COMPACT) + rpc.field(2, name.encode()), timeout=5)))
    sys.exit(0 if reply[1] == RESULT_DONE else f"refused: {reply}")
