"""Loopback ports that no other test uses, even one in the same network namespace."""

import random
import socket

# Below the kernel's range for outgoing connections, so that none takes a port while its daemon is down.
PORTS = range(12000, 20000, 4)
_reservations = {}


def _is_free(port):
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            s.bind(("127.0.0.1", port))
            s.listen(1)
            return True
        except OSError:
            return False


def free_port():
    """Returns the first of three free ports (a node's gRPC, Raft and HTTP), reserved until this process ends."""
    for port in random.SystemRandom().sample(PORTS, len(PORTS)):
        reservation = socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f"\0cbtest-port-{port}")
        except OSError:
            reservation.close()
            continue
        _reservations[port] = reservation
        if all(_is_free(port + i) for i in range(3)):
            return port
    raise OSError("no free port")


def free_address():
    return f"127.0.0.1:{free_port()}"


def release(address):
    """For a test that would otherwise run out of ports. Nothing may use the address any more."""
    _reservations.pop(int(address.rpartition(":")[2])).close()
