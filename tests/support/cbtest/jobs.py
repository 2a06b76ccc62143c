"""Jobs in every state, and their comparison between servers."""

import random

from cbtest.testing import check, equal

TUBES = ["default", "mail", "a+b/c;(d)"]
SETTINGS = ("tube", "state", "pri", "ttr", "body")
EVERYTHING = SETTINGS + ("delay", "reserves", "timeouts", "releases", "buries", "kicks")
# Markup, 7-bit and 8-bit terminal escapes, a change of direction and invalid UTF-8; and how the tool must show them.
NASTY = "<script>document.title='x'</script><img src=x>\x1b[31m\x9b\u202e é".encode() + b"\xff\0"
NASTY_SHOWN = r"<script>document.title='x'</script><img src=x>\x1b[31m\xc2\x9b\xe2\x80\xae é\xff\x00"


def fill(client, tubes, each, body=b"x"):
    """Puts `each` jobs into each of the tubes, many at a time."""
    put = b"put 1000 0 60 %d\r\n%s" % (len(body), body)
    commands = (command for tube in tubes for command in [f"use {tube}".encode()] + [put] * each)
    equal({words[0] for words, _ in client.pipelined(commands)}, {"USING", "INSERTED"}, "replies")


def grouped_body(name):
    """Returns a body for `group=json:g`. The name may have any bytes."""
    return b'{"g":"%s"}' % b"".join(b"\\u%04x" % c if c < 32 or c in b'"\\' else bytes([c]) for c in name)


def block_group(client, tube, name):
    """Puts two jobs of a group, buries the first, and returns its id."""
    client.use(tube)
    first, _ = (client.put(grouped_body(name)) for _ in range(2))
    client.bury(client.reserve_job(first)[0])
    return first


def populate(client, count, seed):
    """Puts `count` jobs in all states into a new server, with gaps between their ids, and returns the ids.

    The client holds the reserved jobs.
    """
    rng = random.Random(seed)
    ids = range(1, count + count // 5 + 1)
    fates = [[], [b"reserve-job %d", b"bury %d 7"], [b"reserve-job %d", b"release %d 4294967295 9000"],
             [b"reserve-job %d", b"bury %d 0", b"kick-job %d"]]

    def commands():
        for job in ids:
            body = b"" if job == 2 else b"\0\r\n" + rng.randbytes(65532 if job == 3 else rng.randrange(200))
            yield b"use " + rng.choice(TUBES).encode()
            pri, delay, ttr = rng.getrandbits(32), rng.choice((0, 0, 5000)), rng.randrange(900, 9000)
            yield b"put %d %d %d %d\r\n%b" % (pri, delay, ttr, len(body), body)
        for job in rng.sample(ids, len(ids)):
            yield from (step % job for step in ([b"delete %d"] if job % 6 == 0 else rng.choice(fates)))
        # Few and last: beanstalkd goes through all that a client holds for each of its commands.
        yield from (b"reserve-job %d" % job for job in ids[:3000:6])
    said = {words[0] for words, _ in client.pipelined(commands())}
    equal(said, {"USING", "INSERTED", "RESERVED", "BURIED", "RELEASED", "KICKED", "DELETED"}, "replies")
    return ids


def read_jobs(client, ids):
    """{id: its stats and body}. A reserved job counts as ready, which it is once its worker is gone."""
    replies = client.pipelined((command % job for job in ids for command in (b"stats-job %d", b"peek %d")))
    jobs = {}
    for job, (_, stats), (_, body) in zip(ids, replies, replies):
        if stats:
            lines = stats.decode().replace('"', "").replace("state: reserved", "state: ready").splitlines()[1:]
            jobs[job] = dict((line.split(": ") for line in lines), body=body)
    return jobs


def same_jobs(got, wanted, fields, elapsed_s=300):
    """At most `elapsed_s` lie between the two readings."""
    equal(got.keys() ^ wanted.keys(), set(), "ids that only one side has")
    for job, was in wanted.items():
        equal([got[job][f] for f in fields], [was[f] for f in fields], f"{fields} of job {job}")
        if was["state"] == "delayed":
            passed_s = int(was["time-left"]) - int(got[job]["time-left"])
            check(-2 <= passed_s < elapsed_s, f"job {job} is due at another time")
        else:
            equal(got[job]["delay"], was["delay"], f"delay of job {job}")


def first_buried(client):
    found = []
    for tube in TUBES:
        client.use(tube)
        found.append(client.peek_state("buried"))
    return found
