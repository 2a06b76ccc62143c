"""Compares one member's records of finished jobs with what the clients saw (docs/reference/history.md).

No record may contradict the clients. From the time since which the member claims to be complete, none may be missing,
and a job that was put since then must have its body and each attempt."""

import base64
import collections
import dataclasses

BODY_BYTES = 4096
NEVER = float("inf")
# The times of one listing come from several replies, and each has converted the cluster's clock to the wall clock.
JITTER_MS = 50
# A member that catches up can read the cluster's clock half a second late. It dates the puts in a later gap by that
# reading, so they can seem to follow its claim.
GAP_ERROR_MS = 1000
CLOCK_ERROR_MS = 300  # as in verdict.py
STEP_OF = {"release": "released", "bury": "buried", "delete": "deleted"}
INTERRUPTIONS = {"timed-out", "disconnected", "connection-lost"}
ENDS = {"deleted", "deleted-by-other"}
MASK = (1 << 64) - 1

Put = collections.namedtuple("Put", "asked answered id tube token size is_short")


# ---- what the clients saw ----


@dataclasses.dataclass(slots=True)
class Hold:
    """A reservation that a client saw, and the command with which it ended that."""
    worker: str
    op: str = ""
    result: str = ""
    asked: int = 0
    texts: tuple = ()     # all that it sent
    required: tuple = ()  # those that the history must have, if the attempt was not interrupted


@dataclasses.dataclass(slots=True)
class Attempt:
    """The same, from a timeline."""
    worker: str
    number: int
    end: str = ""
    texts: tuple = ()


class Seen:
    """Reads the lines of tests/history/history_file.h."""

    def __init__(self, lines):
        self.puts, self.tokens, self.holds = {}, {}, collections.defaultdict(list)  # by token, by id, by id
        self.addresses, self.latest, self.unconfirmed = {}, {}, collections.defaultdict(list)  # by connection
        self.body_hashes = {}  # by token; a body is slow to compute, and each member has it
        for words in map(str.split, lines):
            if words[:2] == ["#", "from"]:
                self.addresses[words[2]] = words[3]
            elif len(words) > 5 and words[3] in ("put", "reserve", "other", *STEP_OF):
                self.take(*words[:5], dict(word.split("=") for word in words[5:]))

    def take(self, asked, answered, conn, op, result, fields):
        job = int(fields.get("id", 0))
        if op == "put" and result in ("ok", "unknown"):
            self.puts[fields["token"]] = Put(int(asked), int(answered) if job else NEVER, job, fields["tube"],
                                             fields["token"], int(fields["len"]), fields["ttr"] == "2")
        if op in ("put", "reserve") and result == "ok":
            self.tokens[job] = fields["token"]
        if op == "reserve" and result == "ok":
            self.latest[conn] = Hold(self.addresses[conn])
            self.holds[job].append(self.latest[conn])
        elif op == "other":
            hold = self.latest[conn]
            hold.texts += (asked,)
            # After a release or a bury, another worker may already have the job.
            if not hold.op or (hold.op, hold.result) == ("delete", "ok"):
                self.unconfirmed[conn].append((hold, asked))
        elif op in STEP_OF:
            hold = self.latest[conn]
            hold.op, hold.result, hold.asked = op, result, int(asked)
            # The proxy acknowledges a text at once. Only a later change proves that the text is in the log.
            for earlier, text in self.unconfirmed.pop(conn, ()) if result == "ok" else ():
                earlier.required += (text,)

    def put_of(self, job):
        return self.puts.get(self.tokens.get(job))

    def is_body(self, put, body):
        if put.token not in self.body_hashes:
            self.body_hashes[put.token] = hash(body_of(put))
        return hash(body) == self.body_hashes[put.token]

    def deletes_of(self, job, *results):
        return [hold for hold in self.holds.get(job, ()) if hold.op == "delete" and hold.result in results]


def body_of(put):
    """Returns the part of the body that a record has. It repeats append_body of load_send.c."""
    size, state = min(put.size, BODY_BYTES), int(put.token[:16], 16)
    body = bytearray(put.token.encode() + (b"S" if put.is_short else b"L"))
    while len(body) < size:
        state = state + 1 & MASK
        state = (state ^ state >> 30) * 0xbf58476d1ce4e5b9 & MASK
        state = (state ^ state >> 27) * 0x94d049bb133111eb & MASK
        state ^= state >> 31
        body += (state >> 8 | state << 56 & MASK).to_bytes(8, "little")
    return bytes(body[:size])


# ---- one record ----


def body_in(record):
    return base64.b64decode(record["body_base64"]) if "body_base64" in record else (record["body"] or "").encode()


def contradiction(seen, record):
    """Returns what is wrong with the record even if steps are missing, or None."""
    put, steps = seen.put_of(record["id"]), record["timeline"]
    if put is None or put.id not in (0, record["id"]):
        return "no client has put it"
    if (record["tube"], record["size"]) != (put.tube, put.size):
        return "wrong tube or size"
    if (body := body_in(record)) and not seen.is_body(put, body):
        return "wrong body"
    if record["end"] not in (*ENDS, "unknown") or not seen.deletes_of(record["id"], "ok", "unknown"):
        return "no client has caused its end"
    holds, texts = seen.holds[record["id"]], [step["error"] for step in steps if step["step"] == "error"]
    if texts and collections.Counter(texts) - collections.Counter(text for hold in holds for text in hold.texts):
        return "an error text is doubled or foreign"
    names = [step["step"] for step in steps]
    if "put" in names[1:] or any(
            names.count(STEP_OF[op]) > sum(hold.op == op and hold.result in ("ok", "unknown") for hold in holds)
            for op in STEP_OF if STEP_OF[op] in names):
        return "a step is doubled"
    return None


def attempts_of(steps):
    """Returns None if no job can have these steps."""
    attempts = []
    for step in steps[1:]:
        name, last = step["step"], attempts[-1] if attempts else None
        is_held = last and not last.end
        if name == "reserved" and not is_held:
            attempts.append(Attempt(step["worker"], step["attempt"]))
        elif name == "error" and last and (step["worker"], step["attempt"]) == (last.worker, last.number):
            last.texts += (step["error"],)
        elif is_held and (name in INTERRUPTIONS or name in STEP_OF.values()):
            last.end = name
        elif is_held or name not in ("kicked", *ENDS):
            return None
    return attempts if steps[0]["step"] == "put" else None


def fits(hold, attempt):
    if hold.worker != attempt.worker or not set(attempt.texts) <= set(hold.texts):
        return False
    if attempt.end in INTERRUPTIONS:  # a delete also succeeds for a job that is ready again
        return hold.result != "ok" or hold.op == "delete"
    return attempt.end == STEP_OF.get(hold.op) and hold.result in ("ok", "unknown")


def omission(seen, record):
    """Returns what is wrong with a record that claims to have every step, or None."""
    holds, attempts = list(seen.holds[record["id"]]), attempts_of(record["timeline"])
    if not body_in(record):
        return "its body is missing"
    if attempts is None:
        return "impossible steps"
    if not len(holds) <= record["reserves"] <= len(attempts):
        return "wrong number of attempts"
    if len(attempts) == 1 and record["end"] != "deleted":
        return "its only worker has deleted it, but the record has another end"
    # An interrupted attempt fits more holds, and needs none if its job never reached the client.
    for attempt in sorted(attempts, key=lambda a: a.end in INTERRUPTIONS):
        place = next((i for i, hold in enumerate(holds) if fits(hold, attempt)), None)
        if place is None and (attempt.texts or attempt.end not in INTERRUPTIONS):
            return "no client saw one of its attempts"
        required = holds.pop(place).required if place is not None else ()
        if attempt.end not in INTERRUPTIONS and not set(required) <= set(attempt.texts):
            return "an error text is missing"
    return "an attempt is missing" if holds else None


# ---- all records of a member ----


class Comparison:
    """Call `add` for each record, then `finish`. `wrong` maps each kind of disagreement to the ids of its jobs.

    `since_ms` is the member's claim, and `wall_ns` the wall clock minus the clients' clock."""

    def __init__(self, seen, tubes, since_ms, wall_ns):
        self.seen, self.tubes, self.since_ms = seen, tubes, since_ms
        self.since_ns = (since_ms + CLOCK_ERROR_MS) * 1_000_000 - wall_ns if since_ms else 0
        self.ids, self.tokens, self.unknown_ends, self.omissions = set(), set(), set(), {}
        self.wrong, self.counts = collections.defaultdict(list), collections.Counter()

    def add(self, record):
        job = record["id"]
        why = contradiction(self.seen, record)
        if job in self.ids or (not why and self.seen.tokens[job] in self.tokens):
            why = "two records"
        self.ids.add(job)
        if why or record["tube"] not in self.tubes:
            self.wrong[why or "recorded without keep"].append(job)
            return
        self.tokens.add(self.seen.tokens[job])
        self.counts["texts"] += sum(step["step"] == "error" for step in record["timeline"])
        if record["end"] == "unknown":
            self.unknown_ends.add(job)
        if not record["steps_dropped"] and (why := omission(self.seen, record)):
            self.omissions[job] = why
        # The cluster's clock stands still during an outage, so earlier times are shown too late, also the claim.
        # A put that the member itself dates after its claim gives the closer limit.
        has_put = record["timeline"][0]["step"] == "put"
        if record["put_ms"] > self.since_ms + (JITTER_MS if has_put else GAP_ERROR_MS):
            self.since_ns = min(self.since_ns, self.seen.put_of(job).answered)

    def finish(self):
        self.counts["records"] = len(self.ids)
        for job in self.seen.tokens:
            put = self.seen.put_of(job)
            if put is None or put.tube not in self.tubes:
                continue
            deletes = self.seen.deletes_of(job, "ok") or self.seen.deletes_of(job, "unknown")
            if not deletes or min(hold.asked for hold in deletes) < self.since_ns:
                continue
            self.counts["in_claim"] += 1
            if job not in self.ids or job in self.unknown_ends:
                self.wrong["its end is not recorded"].append(job)
            elif put.asked >= self.since_ns and job in self.omissions:
                self.wrong[self.omissions[job]].append(job)
        return self
