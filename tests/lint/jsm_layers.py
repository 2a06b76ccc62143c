#!/usr/bin/env python3
"""The layers inside the state machine: its core knows no feature, and features know few others.

usage: jsm_layers.py [ROOT] | --self-test

A file uses a feature if it includes one of its headers, or names one of its fields in seam/fields.def.
The files of a feature are features/NAME.* and features/NAME_*.*.
"""

import graphlib
import re

import lintlib

TOP = "src/node/jsm/"
CORE = ["queue", "bulk", "index"]
# Folder -> the folders whose headers it may include. The empty name is the interface at the top.
MAY_SEE = {
    "": [],
    **{folder: CORE + ["seam"] for folder in CORE},
    "seam": CORE + ["features"],
    "features": CORE + ["seam"],
    "records": CORE + ["seam", "features"],
    "views": CORE + ["seam", "features"],
    "apply": CORE + ["seam", "features", "records", "views"],
}
# Of the interface, the core includes only the part that is about no feature.
CORE_INTERFACE = {"jsm.h", "jsm_limit.def", "jsm_rule.def"}

# The rows of cb_tube_stat.def that belong to a feature.
STORED_TUBE_FIELDS = dict.fromkeys(
    ["is_namespace", "namespace_jobs", "namespace_timeouts", "namespace_max_jobs", "namespace_max_bytes"], "namespace")

# Any feature may read its keys from a policy, keep its fields in a job's extras, and report what operators see.
SHARED = {"policy", "extras", "activity"}
# Feature -> the other features that it uses, and why. Prefer an event in the seam to a new row.
USES = {
    "activity": {"edit": "an edit is no run", "failure": "a dead letter is no part of a backlog"},
    "capacity": {"namespace": "a namespace has caps, and shares the table of tubes"},
    "edit": {"failure": "a dead letter is never edited"},
    "event": {
        "failure": "another connection may send a run's error",
        "group": "an event names the job's group",
        "keep": "only a job with a history has events",
        "namespace": "an event names the job's namespace",
    },
    "expiry": {
        "failure": "a dead letter does not expire under an inherited policy",
        "group": "a job does not expire while its group is stalled",
        "retry": "an expired job can become a dead letter",
    },
    "gate": {
        "group": "a closed gate holds back its group's jobs",
        "namespace": "the largest one loses a gate, and they share the table of pauses",
        "pause": "a group's pause keeps its tube, as a tube's pause does",
    },
    "group": {
        "edit": "an edit is no attempt that blocks a group",
        "failure": "the cause of a delay shows that a job waits for its worker",
    },
    "keep": {"failure": "a dead letter is kept with its origin"},
    "move": {
        "capacity": "a move can create a tube",
        "expiry": "a moved job is as old as one that was put for its new time",
        "failure": "a dead letter never moves, and a moved job is no longer a retry",
        "group": "a move must not break the order of a group",
        "operator": "a move in bulk counts the jobs that it skips as other operators' requests do",
        "unique": "a job does not move to a tube in which one with its key waits",
    },
    "namespace": {"failure": "a dead letter counts toward its origin"},
    "operator": {"unique": "a delete must not take the work of a put that has matched the job"},
    "pause": {"capacity": "a pause can create a tube", "namespace": "they share the table of paused patterns"},
    "restore": {
        "capacity": "a full cluster refuses a restored job",
        "gate": "a backup has the pauses of groups",
        "pause": "a restored pause keeps its tube",
    },
    "retry": {
        "capacity": "a redrive can create a tube",
        "edit": "a job whose counts are reset has still run",
        "failure": "a dead letter stores its origin and cause, and a redrive clears them",
    },
    "schedule": {
        "capacity": "a run waits while its tube is full",
        "event": "a run's record names its schedule",
        "failure": "a run whose job is a dead letter has failed",
    },
    "unique": {
        "capacity": "a put that replaces a job needs only the difference",
        "edit": "only a job that has never run is debounced",
        "expiry": "an overdue job absorbs no put, and one that does gets its time again",
        "group": "in an ordered group, only the last job may absorb a put",
        "retry": "a job that absorbs a put gets its attempts again",
        "window": "the put of a replaced body is no longer remembered",
    },
    "window": {"capacity": "a standby must be able to become a job", "namespace": "the largest one loses a put"},
}

INCLUDE = re.compile(r'^#include "node/jsm/(?:(\w+)/)?([\w.]+)"', re.M)
FIELD = re.compile(r"^JSM_\w+_FIELD\((\w+), [^,]+, (\w+)\)", re.M)
COMMENT = re.compile(r"/\*.*?\*/", re.S)
# Only job.c may change a job's state, so that each change meets the table of transitions.
STATE_CHANGE = re.compile(r"\bjsm_catalog_set_state\(|->stored_state = ")
MAY_CHANGE_STATE = {"queue/job.c", "index/catalog.c", "index/catalog.h"}
# Code asks for a rule of jsm_rule.def, not for a feature level.
LEVEL = re.compile(r"\bJSM_LEVEL_(?!FIRST\b|MAX\b|END\b)\w+|[>(]level [<>=]=? \d")


def feature_of(name):
    return re.match(r"[a-z]+", name)[0]


def fields_used(text, owners):
    """Returns the features whose fields the text names."""
    return {owners[field] for field in re.findall(r"->(\w+)", text) if field in owners}


def check_file(folder, name, text):
    where, found = f"{TOP}{folder}/{name}" if folder else TOP + name, []
    for other, header in INCLUDE.findall(text):
        if other == "" and folder in CORE and header not in CORE_INTERFACE:
            found.append(f"{where}: the core may not include {header}")
        elif other not in ("", folder) and other not in MAY_SEE[folder]:
            found.append(f"{where}: {folder or 'the interface'} may not see {other}/{header}")
        elif folder == "seam" and other == "features" and not name.endswith(".c"):
            found.append(f"{where}: only the sources of the seam may include a feature")
    if STATE_CHANGE.search(text) and f"{folder}/{name}" not in MAY_CHANGE_STATE:
        found.append(f"{where}: only queue/job.c may change a job's state")
    if folder and LEVEL.search(text):
        found.append(f"{where}: tests a feature level; add a rule to jsm_rule.def")
    return found


def check(root):
    graphlib.TopologicalSorter(USES).prepare()  # raises if features use each other in a circle
    owners = {field: feature for feature, field in FIELD.findall(lintlib.read(root / TOP / "seam/fields.def"))}
    owners |= STORED_TUBE_FIELDS
    found, seen = [], {}
    for path in lintlib.files(root, ".c", ".h"):
        where = path.relative_to(root).as_posix()
        if not where.startswith(TOP):
            continue
        folder, _, name = where[len(TOP):].rpartition("/")
        if folder not in MAY_SEE:
            found.append(f"{where}: the folder has no row in tests/lint/jsm_layers.py")
            continue
        text = COMMENT.sub("", lintlib.read(path))
        found += check_file(folder, name, text)
        if folder in CORE:
            found += [f"{where}: the core uses the feature {other}; go through the seam"
                      for other in sorted(fields_used(text, owners))]
        elif folder == "features":
            own = feature_of(name)
            used = fields_used(text, owners)
            used |= {feature_of(header) for other, header in INCLUDE.findall(text) if other == "features"}
            seen.setdefault(own, set()).update(used)
            found += [f"{where}: {own} uses {other}, which USES does not list"
                      for other in sorted(used - SHARED - {own} - set(USES.get(own, ())))]
    return found + [f"tests/lint/jsm_layers.py: {own} no longer uses {other}"
                    for own in seen for other in USES.get(own, ()) if other not in seen[own]]


GOOD = {
    TOP + "seam/fields.def": "JSM_TUBE_FIELD(group, struct jsm_groups *, groups)\n",
    TOP + "seam/seam.c": '#include "node/jsm/features/group.h"\nt->groups;\n',
    TOP + "queue/job.c": '#include "node/jsm/seam/seam.h"\njsm_catalog_set_state(j, 0); /* t->groups */\n',
    TOP + "features/group_turn.c": '#include "node/jsm/features/failure.h"\nt->groups;\n',
    TOP + "features/group.c": '#include "node/jsm/features/edit.h"\n',
    TOP + "features/window.c": '#include "node/jsm/features/capacity.h"\n#include "node/jsm/features/namespace.h"\n',
}
BAD = [
    ("a feature's header in the core", {TOP + "queue/a.c": '#include "node/jsm/features/group.h"\n'},
     "queue may not see"),
    ("a feature's reads in the core", {TOP + "bulk/a.c": '#include "node/jsm/jsm_group.h"\n'}, "may not include"),
    ("a feature's field in the core", {TOP + "queue/a.c": "t->groups;\n"}, "the core uses the feature group"),
    ("a stored field in the core", {TOP + "queue/a.c": "t->is_namespace;\n"}, "the core uses the feature namespace"),
    ("a feature in the seam's header", {TOP + "seam/seam.h": '#include "node/jsm/features/a.h"\n'}, "only the sources"),
    ("an unlisted header", {TOP + "features/a.c": '#include "node/jsm/features/retry.h"\n'}, "a uses retry"),
    ("an unlisted field", {TOP + "features/a_b.c": "t->groups;\n"}, "a uses group"),
    ("a row that is not needed", {TOP + "features/keep.c": "\n"}, "keep no longer uses failure"),
    ("a feature that sees records", {TOP + "features/a.c": '#include "node/jsm/records/a.h"\n'}, "may not see"),
    ("a state change elsewhere", {TOP + "bulk/a.c": "j->stored_state = 1;\n"}, "only queue/job.c"),
    ("a named level", {TOP + "queue/a.c": "m->level >= JSM_LEVEL_RECEIPTS;\n"}, "add a rule"),
    ("a numbered level", {TOP + "queue/a.c": "m->level < 7;\n"}, "add a rule"),
    ("a new folder", {TOP + "other/a.c": "\n"}, "has no row"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
