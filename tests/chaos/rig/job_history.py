"""Gives tubes the policy `keep`, and after the run reads each member's history of jobs for job_records.py."""

import collections
import contextlib
import json
import random
import time

from cbtest.testing import check, say, until
from rig.faults.filter import Filter
from rig.job_records import BODY_BYTES, Comparison, Seen, contradiction

TUBES = ("red", "green", "blue", "white")  # the load's fifth tube must leave no record
SHOWN = 5  # jobs of each member for which `show` is compared with the list
EXAMPLES = 5
# A power failure loses a second on all members at once, so only a long run must reach this share.
LONG_S, FOUND_SHARE, FOUND_BY_SHOW = 600, 0.995, 50


def keep(rig):
    tool, lines = rig.cluster.tool.using(rig.cluster.via_nodes), "".join(f"{tube} keep=1d\n" for tube in TUBES)
    until("the policy keep", 30,
          lambda: tool("policy", "apply", "-", "--yes", feed=lines.encode(), code=None).returncode == 0)


@contextlib.contextmanager
def only(rig, member):
    """Yields a host that reaches no other member. The tool finds all members from one, and would merge them."""
    rules = Filter(rig, "operator")
    rules.drop([rig.net.hosts[name] for name in rig.nodes if name != member], refuse=True)
    try:
        yield rig.net.lab["operator"]
    finally:
        rules.remove()


def records(tool, host):
    """Yields the finished jobs. The tool prints one on each line, and a long run has too many to hold them all."""
    with tool.running("jobs", "--finished", "--limit", 0, "--body", BODY_BYTES, "--json", host=host) as process:
        for line in process.stdout:
            if not line.startswith('{"jobs":'):
                yield json.JSONDecoder().raw_decode(line)[0]
        check(process.wait() == 0, f"cannot list the finished jobs: {process.stderr.read()}")


def without_times(record):
    """The conversion to the wall clock differs a little between two replies."""
    return {key: [without_times(step) for step in value] if key == "timeline" else value
            for key, value in record.items() if not key.endswith("_ms")}


def compare(rig, member, seen):
    tool, rng, shown = rig.cluster.tool.using(rig.cluster.via_proxy, "--timeout=60s"), random.Random(member), []
    with only(rig, member) as host:
        # A member refuses requests while its history's thread, which has a low priority, gets no CPU or disk.
        since_ms = json.loads(until(f"the history of {member}", 120, lambda: tool(
            "jobs", "--finished", "--limit", 1, "--json", host=host, code=(0, 1)).stdout, every=1))["complete_since_ms"]
        comparison = Comparison(seen, TUBES, since_ms, time.time_ns() - time.monotonic_ns())
        for n, record in enumerate(records(tool, host), 1):
            comparison.add(record)
            if rng.randrange(n) < SHOWN:
                shown = [*rng.sample(shown, min(len(shown), SHOWN - 1)), record]
        for record in shown:
            found = without_times(tool.json("show", record["id"], host=host))
            if any(found.get(key) != value for key, value in without_times(record).items()):
                comparison.wrong["`show` differs from the list"].append(record["id"])
        for job in {job for jobs in comparison.finish().wrong.values() for job in jobs[:EXAMPLES]}:
            with (rig.dir / "job_history.log").open("a") as log:
                print(member, job, tool("show", job, "--json", host=host, code=None).output, file=log)
    return comparison


def judge_merged(rig, seen, ids_of, seconds):
    """Returns the problems of the tool's usual answers. `ids_of` has the jobs of each member."""
    if seconds >= LONG_S:
        rig.restart_in_turn()
        rig.replace(fullest := max(ids_of, key=lambda member: len(ids_of[member])))
        del ids_of[fullest]
    tool, host = rig.cluster.tool.using(rig.cluster.via_proxy, "--timeout=60s"), rig.net.lab["operator"]
    listed, problems = collections.Counter(), []
    for record in records(tool, host):
        listed[record["id"]] += 1
        if why := contradiction(seen, record):
            problems.append(f"the merged history: {why}: job {record['id']}")
    if listed != collections.Counter(set().union(*ids_of.values())):
        problems.append("the merged history does not have each job of the members once")
    finished = [job for job in seen.tokens
                if (put := seen.put_of(job)) and put.tube in TUBES and seen.deletes_of(job, "ok")]
    share = sum(job in listed for job in finished) / len(finished)
    say(f"the merged history has {share:.3%} of {len(finished)} finished jobs")
    if seconds >= LONG_S:
        sample = random.Random(rig.options.seed).sample(finished, FOUND_BY_SHOW)
        shown = sum(tool("show", job, host=host, code=(0, 1)).returncode == 0 for job in sample)
        say(f"`show` finds {shown} of {len(sample)}")
        problems += ["the merged history lacks too many jobs"] * (share < FOUND_SHARE or shown < len(sample))
    return problems[:EXAMPLES]


def judge(rig, seconds):
    """Returns the problems, and {member: counts}. Call it after the drain."""
    rig.wait_whole()
    with (rig.dir / "history").open(encoding="ascii") as lines:
        seen = Seen(lines)
    first, last = (extreme(put.asked for put in seen.puts.values()) for extreme in (min, max))
    problems, counts, ids_of = [], {}, {}
    for member in rig.nodes:
        c = compare(rig, member, seen)
        ids_of[member] = c.ids
        share = max(0, last - max(c.since_ns, first)) / (last - first)
        wrong = sum(map(len, c.wrong.values()))
        counts[member] = {**c.counts, "complete": round(share, 3), "disagreements": wrong}
        say(f"the history of {member}: {c.counts['records']} records with {c.counts['texts']} error texts; complete "
            f"for {share:.0%} of the run and {c.counts['in_claim']} jobs; {wrong} disagreements")
        problems += [f"the history of {member}: {why}: {len(jobs)} jobs, such as {jobs[:EXAMPLES]}"
                     for why, jobs in c.wrong.items()]
    if not any(member["records"] for member in counts.values()):
        problems.append("no member has recorded a job")
    return problems + judge_merged(rig, seen, ids_of, seconds), counts
