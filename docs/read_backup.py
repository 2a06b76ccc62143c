#!/usr/bin/env python3
"""Prints the jobs of a backup as lines of JSON, bodies in base64.  usage: read_backup.py < FILE

Format 1. Numbers are little-endian, times are nanoseconds since 1970.

    file    "CBBACKUP", u32 version, parts: first the head, then those with jobs, last an empty one
    part    u32 packed length, u32 plain length, a zlib stream,
            u32 CRC-32 of the file up to here, without the earlier checksums
    head    u64 cluster, log index, time, next job id; for each paused tube: u64 until, u8 length, name
    job     FIELDS, u8 length of the tube, u32 length of the body, tube, body

Ids rise. `due_ns` is for delayed jobs; buried ones are kicked in the order of `rank`.
"""
import base64
import json
import struct
import sys
import zlib

FIELDS = "id created_ns due_ns rank pri delay ttr reserves timeouts releases buries kicks state".split()
JOB = struct.Struct("<4Q8IBBI")
STATES = {1: "ready", 2: "delayed", 3: "reserved", 4: "buried"}


def parts(file):
    start = file.read(12)
    if start != b"CBBACKUP\1\0\0\0":
        sys.exit("this is no backup of format 1")
    crc, plain = zlib.crc32(start), None
    while plain != b"":
        lengths = file.read(8)
        packed = file.read(int.from_bytes(lengths[:4], "little"))
        crc = zlib.crc32(lengths + packed, crc)
        if file.read(4) != crc.to_bytes(4, "little"):
            sys.exit("the backup is damaged or cut short")
        plain = zlib.decompress(packed)
        yield plain


def jobs(file):
    rest = parts(file)
    next(rest)  # the head
    for part in rest:
        at = 0
        while at < len(part):
            *values, tube_len, body_len = JOB.unpack_from(part, at)
            body_at = at + JOB.size + tube_len
            at = body_at + body_len
            yield dict(zip(FIELDS, values), state=STATES[values[-1]],
                       tube=part[body_at - tube_len:body_at].decode(), body=part[body_at:at])


if __name__ == "__main__":
    for job in jobs(sys.stdin.buffer):
        print(json.dumps(job, default=lambda body: base64.b64encode(body).decode()))
