#!/usr/bin/env python3
"""Prints the jobs of a backup as lines of JSON, bodies in base64.  usage: read_backup.py < FILE

Formats 1 to 9. Numbers are little-endian, times are nanoseconds since 1970.

    file    "CBBACKUP", u32 version, parts: first the head, then those with jobs, last an empty one
    part    u32 packed length, u32 plain length, a zlib stream,
            u32 CRC-32 of the file up to here, without the earlier checksums
    head    u64 cluster, log index, time, next job id; for each paused tube or pattern: u64 until, u8 length, name;
            for each paused group: u64 until, u8 0, u8 length, group, u8 length, tube
    job     FIELDS, u8 length of the tube, u32 length of the body, tube, body
    note    u64 0, u8 kind, u32 length, bytes. Kind 1: the extras of the next job, such as its failed attempts
            (cb_extras.h). Kind 2: the tube policies (cb_policy.h), after the last job. Kind 3: the schedules
            (cb_schedule.h), after the policies and in their part. Kind 4: the caps of namespaces (cb_caps.h),
            after the schedules and in that part

A file with notes has version 2, or 3 if a policy needs feature level 6, or 4 if it has schedules, or 5 if a
note needs feature level 7, or 6 if a note or a pause needs feature level 8, or 7 if a note needs feature level 9,
or 8 for feature level 10, or 9 for feature level 11. A pipe gets version 1, which is written before any note is known.
The checksums are always computed as if the version were 1. Notes are printed in base64.

Ids rise. `due_ns` is for delayed jobs; buried ones are kicked in the order of `rank`.
"""
import base64
import json
import struct
import sys
import zlib

FIELDS = "id created_ns due_ns rank pri delay ttr reserves timeouts releases buries kicks state".split()
JOB = struct.Struct("<4Q8IBBI")
NOTE = struct.Struct("<QBI")
NOTES = {1: "extras", 2: "policies", 3: "schedules", 4: "caps"}
MAGIC = b"CBBACKUP\1\0\0\0"
STATES = {1: "ready", 2: "delayed", 3: "reserved", 4: "buried"}


def parts(file):
    if file.read(12) not in [b"CBBACKUP%c\0\0\0" % version for version in range(1, 10)]:
        sys.exit("this is no backup of format 1 to 9")
    crc, plain = zlib.crc32(MAGIC), None
    while plain != b"":
        lengths = file.read(8)
        packed = file.read(int.from_bytes(lengths[:4], "little"))
        crc = zlib.crc32(lengths + packed, crc)
        if file.read(4) != crc.to_bytes(4, "little"):
            sys.exit("the backup is corrupt or truncated")
        plain = zlib.decompress(packed)
        yield plain


def records(file):
    """Yields each job, and then {"policies": bytes, "schedules": bytes, "caps": bytes} if there are any."""
    rest = parts(file)
    next(rest)  # the head
    notes = {}
    for part in rest:
        at = 0
        while at < len(part):
            job_id, kind, length = NOTE.unpack_from(part, at)
            if job_id == 0:
                at += NOTE.size + length
                notes[NOTES[kind]] = part[at - length:at]
                continue
            *values, tube_len, body_len = JOB.unpack_from(part, at)
            body_at = at + JOB.size + tube_len
            at = body_at + body_len
            yield dict(zip(FIELDS, values), state=STATES[values[-1]],
                       tube=part[body_at - tube_len:body_at].decode(), body=part[body_at:at], **notes)
            notes = {}
    if notes:
        yield notes


def jobs(file):
    return (record for record in records(file) if "id" in record)


if __name__ == "__main__":
    for record in records(sys.stdin.buffer):
        print(json.dumps(record, default=lambda body: base64.b64encode(body).decode()))
