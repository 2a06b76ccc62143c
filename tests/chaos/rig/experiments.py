"""What is run: named experiments, each with its goals, and the mixed run by a seed."""

import collections
import contextlib
import dataclasses
import math
import random
import time
from collections.abc import Callable

from cbtest.testing import check, say, until
from rig import damage, fence, health, job_history, room, schedule, verdict
from rig.cluster import Rig
from rig.faults import FAULTS
from rig.faults.base import ProxyFault
from rig.faults.clock import environment as clock_environment
from rig.faults.damage import NODE_WORDS, STOPPED
from rig.libraries import Libraries
from rig.load import Load
from rig.two_releases import TwoReleases
from rig.viewer import Viewer

PUTS_BETWEEN = 400  # acknowledged, before the next fault of a kind
NOTHING = {"lost": 0, "duplicated": 0, "errors": 0, "misfits": 0}
UNSEEN = {**NOTHING, "closed": 0}
# All that may be mixed. The clock is a mix of its own, see faults/clock.py.
MIXED = ["kill", "kill-all", "pause", "restart", "partition", "loss", "slow", "power", "proxy-kill", "proxy-restart",
         "proxy-cut", "proxy-pause", "delay", "proxy-delay", "split", "reset"]
DISKS = ["kill", "pause", "partition", "restart", "disk-full", "disks-full", "io-error"]
STALLS = ["disk-slow", "disk-hung", "disks-slow", "disks-hung"]
RESOURCES = [*STALLS, "backup", "compaction", "dns", "kill", "pause", "proxy-kill"]
CLOCKS = ["clock", "clock-lead", "pause", "partition", "loss", "slow", "delay"]


@dataclasses.dataclass
class Experiment:
    """`count` faults, those named in turns, each when the one before is over; or, without it, all mixed for `seconds`."""
    text: str
    faults: list
    count: int = 0
    seconds: float = 0
    leader: bool = None          # True: every one of them hits the leader
    low: float = None            # of each fault, in seconds
    high: float = None
    goals: dict = dataclasses.field(default_factory=dict)
    is_quiet: bool = False       # nothing goes wrong, so nothing may be seen
    has_view: bool = False       # clients whose state must stay as it is: view.py
    has_room: bool = False       # room.py judges what clients saw of two full disks
    has_kept: bool = False       # jobs that stay, and must stay as they are: keep.py
    has_libraries: bool = False  # client libraries beside the load, which see no error and no end of a connection
    has_fence: bool = False      # fence.py judges what its proxies did
    has_old: bool = False        # some daemons are of the last release, and all features are used: two_releases.py
    has_history: bool = False    # tubes have `keep`, and workers send error texts: job_history.py
    lengths: Callable = None     # instead of low and high: (rng, its number, its name, timeout of sessions) -> seconds
    load: tuple = ()             # more options of chaos_load
    node: tuple = ()             # and of each node


def length_beside_fence(rng, number, fault, timeout):
    """A cut is beyond the timeout: a minute for one of 30 s. A pause is well below the
    fence or beyond it, in turns."""
    if fault == "proxy-cut":
        return max(timeout + 1.5, 3 * timeout - 30)
    low, high = (0.1, fence.FENCE * timeout - fence.EARLY_S - 0.5) if number % 2 == 0 else (0.85 * timeout, 1.2 * timeout)
    return round(rng.uniform(low, high), 3)


EXPERIMENTS = {
    "leader-kills": Experiment("SIGKILL of the leader", ["kill"], 200, leader=True, low=0.3, high=3,
                               goals={**UNSEEN, "kill.next.median": 1.0, "kill.longest.max": 2.5}),
    "planned-restarts": Experiment("SIGTERM of the leader", ["restart"], 50, leader=True, low=0.05, high=0.5,
                                   goals={**UNSEEN, "restart.longest.max": 0.3}),
    "leader-pauses": Experiment("SIGSTOP of the leader", ["pause"], 100, leader=True, low=0.5, high=10,
                                goals={**UNSEEN, "pause.longest.max": 2.5}),
    "leader-partitions": Experiment("the leader cut off, also one way", ["partition"], 100, leader=True, low=0.5, high=10,
                                    goals={**UNSEEN, "partition.longest.max": 2.5}),
    "proxy-kills": Experiment("SIGKILL of a proxy", ["proxy-kill"], 50, low=0.05, high=2, goals=NOTHING),
    "power-failures": Experiment("all nodes lose power", ["power"], 50, low=0.05, high=1, goals=NOTHING),
    "proxy-cut-off": Experiment("a proxy cut off from all nodes for a minute", ["proxy-cut"], 1,
                                lengths=length_beside_fence, has_fence=True, goals=NOTHING),
    "proxy-pauses": Experiment("SIGSTOP of a proxy, below its fence and beyond it in turns", ["proxy-pause"], 10,
                               lengths=length_beside_fence, has_fence=True, goals=NOTHING),
    "client-libraries": Experiment("SIGKILL of the leader under unmodified client libraries", ["kill"], 20, leader=True,
                                   low=0.3, high=2, has_libraries=True, goals=UNSEEN),
    "delays": Experiment("packets of a node late, overtaken, twice", ["delay"], 50, low=1, high=10, goals=NOTHING),
    "splits": Experiment("the leader and a proxy on one side, all others on the other", ["split"], 50, leader=True,
                         low=2, high=5, load=("--readers", "48"), node=("--election-ms", "1500"), goals=NOTHING),
    "resets": Experiment("what a leader took and has not applied is sent again", ["reset"], 100, leader=True, low=0.3,
                         high=1, node=("--election-ms", "3000"), goals=UNSEEN),
    "clock-leads": Experiment("wall clocks step while nobody leads", ["clock-lead"], 50, leader=True, low=1.5, high=4,
                              goals=NOTHING),
    "same-view": Experiment("what clients use, watch, wait for and hold, after changes of leader", ["kill"], 20,
                            leader=True, low=0.3, high=2, has_view=True, goals=UNSEEN),
    "quiet": Experiment("no faults: no election, nothing to be seen", [], seconds=600, is_quiet=True,
                        goals={**UNSEEN, "elections": 0}),
    "damage": Experiment("a bit of what a node stored is another, or a file of it has lost its end",
                         [f.NAME for f in STOPPED], 100, low=0.3, high=1.5, has_kept=True, node=NODE_WORDS,
                         goals=NOTHING),
    "damage-running": Experiment("a bit of a node's state is another below the page cache, and it goes on",
                                 ["damage-running"], 20, low=0.3, high=1.5, has_kept=True, node=NODE_WORDS,
                                 goals=NOTHING),
    "full-disks": Experiment("two disks are full at once", ["disks-full"], 10, low=4, high=10, has_room=True,
                             goals=NOTHING),
    "small-disks": Experiment("jobs of 0 to 4 MiB fill the disks and are drained", ["flood", "flood-one-size"], 10,
                              low=1, high=4, load=("--lookers", "0"), goals={"lost": 0, "duplicated": 0}),
    "stalls": Experiment("logs and databases are slow or hung", ["logs-hung", *STALLS], 20, low=7, high=9,
                         goals=UNSEEN),
    "resources": Experiment("stalled disks, backups, compactions and DNS failures", RESOURCES, seconds=300,
                            goals=NOTHING),
    "mixed": Experiment("all that may come together", MIXED, seconds=300, has_history=True, goals=NOTHING),
    "two-releases": Experiment("the last release beside this build, with every feature", MIXED, seconds=600,
                               has_old=True, load=("--lookers", "0"), goals=NOTHING),
    "disks": Experiment("disks that are full or fail", DISKS, seconds=300, goals=NOTHING),
    "clocks": Experiment("wall clocks that step", CLOCKS, seconds=300, goals=NOTHING),
}


def chosen(experiment, options):
    """The experiment with what the command line says instead."""
    changes = {name: getattr(options, name) for name in ("count", "seconds") if getattr(options, name) is not None}
    if options.faults:
        changes["faults"] = options.faults
        # Full disks may drop error texts, and a wrong clock moves the time since which a history is complete.
        changes["has_history"] = experiment.has_history and set(options.faults) <= set(MIXED)
    if not experiment.count and len(changes.get("faults", experiment.faults)) != 1:
        changes["count"] = 0
    return dataclasses.replace(experiment, **changes)


def make_rig(options, name, e):
    classes = [FAULTS[f] for f in e.faults]
    clocks = any(c.CLOCKS for c in classes)
    for c in classes:
        check(e.count or not c.BLOCKS, f"{c.NAME} cannot be mixed with other faults: run small-disks")
    rig = Rig(options, name, disks={d for c in classes for d in c.DISKS}, node_words=e.node,
              proxy_words=[w for words in {c.PROXY_WORDS for c in classes} for w in words],
              has_names=any(c.NAMES for c in classes), has_fence=e.has_fence)
    return rig, clocks


def repeat(e, options, rig, load, view):
    """`count` faults; between them all becomes one again. With --seconds, it stops sooner, once each kind has run."""
    rng = random.Random(f"repeat {options.seed}")
    faults = []
    end = time.monotonic() + (options.seconds or math.inf)
    for i in range(e.count):
        if i >= len(e.faults) and time.monotonic() > end:
            break
        load.wait_acked(PUTS_BETWEEN)
        name = e.faults[i % len(e.faults)]
        seconds = e.lengths(rng, i, name, rig.session_timeout) if e.lengths else round(rng.uniform(e.low, e.high), 3)
        fault = FAULTS[name](rng, seconds=seconds, leader=e.leader)
        faults.append(fault)
        if e.leader:
            rig.leader()
        if e.has_fence:
            rig.wait_attached()
            load.wait_acked(PUTS_BETWEEN)  # by its clients too: they have jobs to lose
        fault.start(rig)
        try:
            hold(fault, rig, load)
        finally:
            ended = time.monotonic()
            fault.undo(rig)
        load.wait_put_after(fault.at_ns)
        rig.wait_whole()
        took = time.monotonic() - ended
        if e.has_kept:
            view.ask()
        say(f"{i + 1}/{e.count} {fault}; all was well {took:.2f} s after its end")
    return faults


def load_words(e):
    """Whose jobs are not all in the history must not be counted: `stats` counts those of view.py and keep.py too."""
    looks = [] if not (e.has_view or e.has_kept) else ["--lookers", "0"]
    errors = ["--errors"] if e.has_history else []
    return ["--plain", *looks] if e.has_view or e.is_quiet else [*looks, *errors, *e.load]


def hold(fault, rig, load):
    end = time.monotonic() + fault.seconds

    def is_over():
        rig.watch()
        load.check_alive()
        return time.monotonic() >= end
    until("the end of the fault", fault.seconds + 30, is_over)


def mixed(e, options, rig, load, _):
    planned = schedule.draw(options.seed, e.seconds, e.faults)
    say(f"the schedule of seed {options.seed}:")
    schedule.show(planned, say)
    schedule.run(planned, rig, load, say)
    return [fault for _, fault in planned]


def quiet(e, _, rig, load, __):
    end, told = time.monotonic() + e.seconds, time.monotonic()
    while time.monotonic() < end:
        rig.watch()
        load.check_alive()
        if time.monotonic() - told > 30:
            told = time.monotonic()
            say(f"{end - told:.0f} s to go, {load.acked()} acknowledged, term {rig.terms()}")
        time.sleep(0.1)
    return []


def environment(rig, name, clocks):
    """Of a node: with the libraries that its clock and its disk need."""
    env = clock_environment(rig, name) if clocks else {}
    env["SLOW_DISK"] = str(rig.disks[name].speed)
    libraries = rig.disks[name].libraries() + ([env["LD_PRELOAD"]] if clocks else [])
    return {**env, "LD_PRELOAD": ":".join(libraries)} if libraries else {}


def run(name, options):
    """The result of the experiment, told and kept in options.work."""
    e = chosen(EXPERIMENTS[name], options)
    rig, clocks = make_rig(options, name, e)
    act = quiet if e.is_quiet else repeat if e.count else mixed
    with rig:
        for node in rig.nodes.values():
            rig.cluster.env[node.name] = environment(rig, node.name, clocks)
        say(f"--- {name}: {e.text}; seed {options.seed}; {rig.dir}")
        releases = TwoReleases(rig, options) if e.has_old else None
        rig.start()
        if e.has_history:
            job_history.keep(rig)
        load = Load(rig, options.seed, options.rate, load_words(e))
        load.start()
        load.wait_acked(PUTS_BETWEEN)
        if clocks:  # only a node that has started with a state knows of a wall clock that it could go by
            rig.restart_in_turn()
        term = rig.terms()
        view = Viewer(rig) if e.has_view else Viewer(rig, "keep.py", "what is kept") if e.has_kept else None
        libraries = Libraries(rig, options.seed) if e.has_libraries else None
        with releases.in_use() if releases else contextlib.nullcontext(), health.Monitor(rig) as monitor:
            until("a status without a problem", 30, lambda: any(not s.problem for s in monitor.samples))
            faults = act(e, options, rig, load, view)
        if view:
            view.end()
        result = finish(name, e, options, rig, load, libraries, faults, term, monitor.samples)
        options.keep = options.keep or bool(result["problems"])
    return result


def more_problems(e, rig, libraries, faults):
    """What history_check does not look for, and this experiment must not show."""
    found, told = [], []
    if e.has_fence:
        found, told = fence.judge(rig, faults)
    if e.has_room:
        found, told = room.judge(rig, faults)
    for line in told:
        say(line)
    if libraries:
        libraries.tell(say)
        found += libraries.problems()
    return found + damage.problems(faults)


def status_problems(rig, faults, samples):
    puts = (a for a in room.answers(rig.dir / "history") if a.op == "put")
    outages_of = collections.defaultdict(list)
    for f in faults:
        proxy = f.target if isinstance(f, ProxyFault) else f.proxy if f.NAME == "split" else None
        if proxy is not None:
            outages_of[rig.net.hosts[proxy]].append((f.at_ns, f.undone_ns))
    excused = {conn: outages_of[host] for conn, host in health.proxies(rig.dir / "history").items()}
    found, outages = health.judge(samples, puts, excused)
    say(f"outages of {health.LIMIT_S} s or more: {outages}; not named by the status: {len(found)}")
    return found


def finish(name, e, options, rig, load, libraries, faults, term, samples):
    rig.wait_whole()
    load.wait_acked(PUTS_BETWEEN)
    elections = rig.terms() - term
    if libraries:
        libraries.stop()
    status = load.stop(say)
    if libraries:
        libraries.join(load.history)
    rig.check_alive()
    disagreements, compared = job_history.judge(rig, e.seconds) if e.has_history else ([], {})
    notes = {"experiment": name, "seed": options.seed, "rate": options.rate, "elections": elections,
             "found": damage.counts(faults), "job_history": compared,
             "ends": [end for d in rig.daemons() for end in d.ends],
             "bad_ends": rig.stop(),
             "problems": more_problems(e, rig, libraries, faults) + status_problems(rig, faults, samples)
             + disagreements}
    extra = ["--closes-allowed=0", "--stall-max=2000"] if e.is_quiet else []
    result = verdict.judge(options, rig, faults, status, notes, extra)
    result["problems"] += verdict.exceeded(result, e.goals)
    verdict.tell(result, e.goals, say)
    return result
