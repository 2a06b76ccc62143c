#!/usr/bin/env python3
"""Changes a waiting job's time or priority, or cancels it. It needs no library.

usage: move.py ID in SECONDS | ID priority NUMBER | ID cancel
"""
import os
import socket
import sys

host, port = (os.environ.get("QUEUE") or "127.0.0.1:11300").split(":")
queue = socket.create_connection((host, int(port)), timeout=60).makefile("rwb")


def send(command: str) -> str:
    queue.write(f"{command}\r\n".encode())
    queue.flush()
    reply = queue.readline().decode().strip()
    if reply not in ("MOVED", "DELETED", "NOT_FOUND"):
        sys.exit(f"{command}: {reply or 'no reply'}")
    return reply


def move(job: int, delay: int | str = "-", priority: int | str = "-") -> bool:
    """Returns False if the job is running, has failed or is gone."""
    return send(f"coolbeans-move {job} {priority} {delay}") == "MOVED"


def cancel(job: int) -> bool:
    return send(f"delete {job}") == "DELETED"


match sys.argv[1:]:
    case [job, "in", seconds]:
        is_done = move(int(job), delay=int(seconds))
    case [job, "priority", number]:
        is_done = move(int(job), priority=int(number))
    case [job, "cancel"]:
        is_done = cancel(int(job))
    case _:
        sys.exit(__doc__)
print("done" if is_done else "too late")
sys.exit(0 if is_done else 1)
