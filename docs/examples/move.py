#!/usr/bin/env python3
"""Changes a delayed job's time or priority, or cancels it. It needs no library.

usage: move.py ID in SECONDS | ID priority NUMBER | ID cancel
"""
import os
import socket
import sys

host, port = (os.environ.get("QUEUE") or "127.0.0.1:11300").split(":")
queue = socket.create_connection((host, int(port)), timeout=60).makefile("rwb")


def send(*commands: str) -> list[tuple[str, bytes]]:
    """Sends the commands in one write, and returns each reply's first word and body."""
    queue.write("".join(f"{command}\r\n" for command in commands).encode())
    queue.flush()
    replies = []
    for _ in commands:
        word, *numbers = queue.readline().decode().split()
        replies.append((word, queue.read(int(numbers[-1]) + 2) if word in ("OK", "RESERVED") else b""))
    return replies


def move(job: int, delay: int | None = None, priority: int | None = None) -> bool:
    [(word, text)] = send(f"stats-job {job}")
    stats = dict(line.split(": ", 1) for line in text.decode().splitlines() if ": " in line)
    if word != "OK" or stats["state"] != "delayed" or int(stats["time-left"]) < 10:
        return False  # too late: it has run, or may be ready when the next command arrives
    delay = int(stats["time-left"]) + 1 if delay is None else delay
    priority = int(stats["pri"]) if priority is None else priority
    return send(f"reserve-job {job}", f"release {job} {priority} {delay}")[1][0] == "RELEASED"


def cancel(job: int) -> bool:
    return send(f"delete {job}")[0][0] == "DELETED"


match sys.argv[1:]:
    case [job, "in", seconds] if seconds.isdigit() and int(seconds) < 2**32:
        is_done = move(int(job), delay=int(seconds))
    case [job, "priority", number] if number.isdigit() and int(number) < 2**32:
        is_done = move(int(job), priority=int(number))
    case [job, "cancel"]:
        is_done = cancel(int(job))
    case _:
        sys.exit(__doc__)
print("done" if is_done else "too late")
sys.exit(0 if is_done else 1)
