#!/usr/bin/env python3
"""The tool handles replies that no healthy cluster sends. They come from mock nodes."""

import json
import threading
import time
import types
from concurrent import futures

import grpc

from cbtest import testing
from cbtest.rpc import field
from cbtest.testing import check, equal
from cbtest.tool import Tool

CLUSTER = "/coolbeans.v1.Cluster/"
APPLY = "/coolbeans.v1.Admin/Apply"
DONE, REFUSED, UNKNOWN = 1, 4, 5
GRANTED = 1
BOOTSTRAPPED, JOINING = 3, 4
LEVEL = 10  # the lowest feature level that the tool serves


class Node(grpc.GenericRpcHandler):
    """Answers Status by its fields, and Change by what `change` returns: (result, text); None: it fails."""

    def __init__(self, name, number):
        self.name, self.id = name, number
        self.server = grpc.server(futures.ThreadPoolExecutor(2), handlers=[self])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.values = {"leader": 1, "term": 7, "commit": 100, "applied": 100, "cluster": 0, "wall_ms": 0,
                       "level": LEVEL, "level_max": LEVEL}
        self.members, self.change, self.state = [], None, BOOTSTRAPPED
        self.problem, self.trouble, self.failure, self.counters = "", "", None, {}
        self.delay_s, self.is_stopped = 0, False
        self.server.start()

    def stop(self):
        self.is_stopped = True
        self.server.stop(None)

    def verdict(self, member):
        """Returns why the leader takes the member for unhealthy, or an empty text."""
        if not isinstance(member, Node):
            return ""
        is_lost = member.is_stopped or member.failure or member.values["cluster"] != self.values["cluster"]
        return "it does not reply" if is_lost else member.trouble

    def service(self, details):
        answers = {"Status": self.status, "Identify": self.identify, "Change": self.changed}
        answer = answers.get(details.method.removeprefix(CLUSTER))
        if details.method == APPLY:
            answer = self.applied
        return answer and grpc.unary_unary_rpc_method_handler(answer)

    def status(self, _request, context):
        time.sleep(self.delay_s)  # stands in for a long round trip
        if self.failure:
            context.abort(grpc.StatusCode.UNAVAILABLE, self.failure)
        v = self.values
        leads = v["leader"] == self.id
        text = field(1, self.name.encode()) + field(2, self.id) + field(3, b"leader" if leads else b"follower")
        for number, name in ((4, "term"), (5, "leader"), (6, "commit"), (7, "applied"), (21, "cluster"),
                             (22, "wall_ms"), (23, "level"), (24, "level_max")):
            text += field(number, v[name])
        for m in self.members:
            text += field(12, field(1, m.id) + field(2, m.name.encode()) + field(3, m.address.encode())
                          + field(5, b"voter") + field(6, self.verdict(m).encode() if leads else b""))
        if leads:
            healthy = sum(not self.verdict(m) for m in self.members)
            text += field(25, 1) + field(26, max(healthy - len(self.members) // 2 - 1, 0))
        for name, value in self.counters.items():
            text += field(15, field(1, name.encode()) + field(2, value))
        return text + field(13, int(leads)) + field(28, self.problem.encode()) + field(29, self.trouble.encode())

    def identify(self, _request, context):
        if self.state is None:
            context.abort(grpc.StatusCode.UNAVAILABLE, "gone")
        text = field(1, self.state) + field(2, self.values["cluster"])
        return text + field(3, self.id) + field(4, self.name.encode()) + field(8, self.values["level_max"])

    def applied(self, _request, _context):
        """Grants the maintenance lease."""
        return field(1, field(1, GRANTED))

    def changed(self, _request, context):
        result = self.change()
        if result is None:
            context.abort(grpc.StatusCode.UNAVAILABLE, "gone")
        return field(1, result[0]) + field(3, result[1].encode())


def cluster():
    nodes = [Node(f"n{i}", i) for i in (1, 2, 3)]
    for n in nodes:
        n.members = nodes
    return nodes


def tool(options, nodes, *words, code=0, extra=None):
    addresses = ",".join(([extra] if extra else []) + [n.address for n in nodes])
    return Tool(options)(*words, "--nodes", addresses, code=code).output


def status(options, nodes):
    return json.loads(tool(options, nodes, "status", "--json"))


def the_leader_names_the_members(options):
    nodes = cluster()
    members = [types.SimpleNamespace(id=n.id, name=n.name, address=n.address) for n in nodes]
    nodes[0].members = members
    nodes[1].members = [*members[:2], types.SimpleNamespace(id=9, name="former", address=nodes[2].address)]
    nodes[2].name, nodes[2].id, nodes[2].members = "n4", 4, []  # it waits to replace n3
    for given in nodes[:1], nodes[:2]:
        equal([m["name"] for m in status(options, given)["members"]], ["n1", "n2", "n3"], "the names")


def the_timeout_applies_to_a_slow_leader(options):
    nodes = cluster()
    nodes[0].delay_s = 1.5
    for n in nodes:
        n.counters = {"compaction_pending": 0}
        n.change = lambda: (REFUSED, "the request arrived")
    check("the request arrived" in tool(options, nodes[1:], "compact", "n1", "--timeout=20s", code=1), "no request")


def two_clusters_in_one_list(options):
    ours, others = cluster(), cluster()
    for nodes, number in ((ours, 5), (others, 6)):
        for n in nodes:
            n.values["cluster"] = number
    found = status(options, [ours[0], others[1]])
    equal([m["grpc"] for m in found["members"]], [n.address for n in ours], "the members")
    equal([m["grpc"] for m in found["other_clusters"]], [others[1].address], "who belongs to another cluster")
    check("more than one cluster" in tool(options, [ours[0], others[1]], "remove", "n3", "--force", code=1),
          "no change then")
    check("more than one cluster" in tool(options, [others[1], ours[0]], "delete", "1", code=1), "nor of a job")
    ours[2].values["cluster"] = 6  # it has another one's place
    check("n3 is unhealthy" in tool(options, ours, "status"), "one of another cluster at a member's address")
    ours[0].change = lambda: (DONE, "")
    check("no longer a member" in tool(options, ours, "remove", "n3"), "and it can be removed")


def one_node_by_two_names(options):
    nodes = cluster()
    again = nodes[1].address.replace("127.0.0.1", "localhost")
    for extra in (again, nodes[1].address):
        listed = tool(options, nodes, "status", "--json", extra=extra)
        equal({m["grpc"] for m in json.loads(listed)["members"]}, {n.address for n in nodes},
              f"the members, with {extra}")
        equal(len(json.loads(listed)["members"]), 3, "rows")


def clocks_that_differ(options):
    nodes = cluster()
    for n in nodes:
        n.values["wall_ms"] = int(time.time() * 1000) + (7000 if n.id == 2 else 0)
    check("The clock of n2 is " in tool(options, nodes, "status"), "the table says so")
    equal([m["clock_off_ms"] > 5000 for m in status(options, nodes)["members"]], [False, True, False], "clocks")


def what_became_of_a_request(options):
    nodes = cluster()
    remove = ("remove", "n3", "--force", "--patience", "3s")  # on a busy machine, the first round can get no reply
    nodes[0].change = lambda: (REFUSED, "no")
    check("no" in tool(options, nodes, *remove, code=1), "what was refused has failed")

    def taken():  # and then nobody leads
        for n in nodes:
            n.values["leader"] = 0
        return None
    nodes[0].change = taken
    check("outcome is not known" in tool(options, nodes, *remove, code=4), "nobody knows")
    check("there is no leader" in tool(options, nodes, *remove, code=1), "nobody was asked")
    check("cannot be listed" in tool(options, nodes, "doctor", code=3), "doctor does not claim that no proxy runs")

    def taken_and_done():
        for n in nodes:
            n.members = nodes[:2]
        nodes[0].change = lambda: (REFUSED, "there is no member n3")
        return (UNKNOWN, "a majority does not answer")
    for n in nodes:
        n.values["leader"] = 1
    nodes[0].change = taken_and_done
    check("n3 is no longer a member" in tool(options, nodes, *remove), "it was done after all")


def a_transfer_waits_for_a_member_that_has_just_started(options):
    nodes = cluster()
    nodes[0].change = lambda: (DONE, "")
    nodes[1].trouble = "it has just restarted"
    tool(options, nodes, "transfer-leader", "n2", code=1)
    threading.Timer(1, setattr, (nodes[1], "trouble", "")).start()
    tool(options, nodes, "transfer-leader", "n2")


def a_move_waits_for_the_leader(options):
    nodes = cluster()
    old = types.SimpleNamespace(id=3, name="n3", address=nodes[2].address.replace("127.0.0.1", "localhost"))
    nodes[0].members = [*nodes[:2], old]
    nodes[1].change = lambda: (DONE, "")
    move = ("member", "move", f"n3={nodes[2].address}")
    tool(options, nodes[1:], *move, "--patience", "1s", code=4)
    threading.Timer(0.5, setattr, (nodes[0], "members", nodes)).start()
    tool(options, nodes[1:], *move)
    check(nodes[0].members is nodes, "the command has not waited")


def the_leader_fails_while_a_new_node_is_checked(options):
    nodes, new = cluster(), Node("n3", 4)
    new.state, nodes[0].state = JOINING, None
    nodes[2].stop()
    asked = []
    nodes[0].change = lambda: asked.append(1) or (REFUSED, "no")
    for cluster_id, is_ours in (6, False), (0, True):
        new.values["cluster"] = cluster_id
        tool(options, nodes, "member", "replace", "n3", f"n3={new.address}", "--yes", code=1)
        equal(bool(asked), is_ours, "whether the change was requested")


def no_member_is_removed_for_a_node_that_is_too_old(options):
    """The removal of the last old member raises the feature level."""
    nodes, new, asked = cluster(), Node("n3", 4), []
    new.state, new.values["level_max"] = JOINING, LEVEL
    nodes[2].stop()
    nodes[0].change = lambda: asked.append(1) or (REFUSED, "no")
    for level, supported, can_join in (10, (11, 11), False), (11, (11, 11), False), (10, (11, 10), True):
        for node, level_max in zip(nodes, supported, strict=False):
            node.values.update(level=level, level_max=level_max)
        tool(options, nodes, "member", "replace", "n3", f"n3={new.address}", "--yes", "--timeout=5s", code=1)
        equal(bool(asked), can_join, f"whether the removal was requested at level {level} of {supported}")


def only_a_served_release_changes_members(options):
    """Removing a member that is down is how a cluster of 0.9.0 reaches feature level 10."""
    nodes, asked = cluster(), []
    nodes[0].change = lambda: asked.append(1) or (DONE, "")
    for level_max, words, code in (LEVEL - 1, ["member", "remove", "n3", "--force"], 1), \
            (LEVEL - 1, ["transfer-leader", "n2"], 0), (LEVEL, ["member", "remove", "n3", "--force"], 0):
        asked.clear()
        for n in nodes:
            n.values.update(level=LEVEL - 1, level_max=level_max)
        tool(options, nodes, *words, code=code)
        equal(bool(asked), code == 0, f"whether {words} was requested of a leader with feature level {level_max}")


def nobody_answers(options):
    nodes = cluster()
    for n in nodes:
        n.stop()
    check("No node replies" in tool(options, nodes, "status", code=3), "the table says so")
    check("none of the nodes" in tool(options, nodes, "members", code=1), "that is no empty cluster")


def health_as_the_nodes_report_it(options):
    nodes = cluster()
    equal(status(options, nodes)["problem"], None, "the problem of a healthy cluster")
    nodes[0].problem = "max-jobs is reached"
    equal(status(options, nodes)["problem"], nodes[0].problem, "the problem")
    for words, code in (["status"], 0), (["doctor"], 3), (["can-stop", "n2"], 0):
        text = tool(options, nodes, *words, code=code)
        check(nodes[0].problem in text and "survives the failure" not in text, text)
    for n in nodes:
        n.values["leader"] = 0
    nodes[1].trouble = "its disk has stalled"
    for words in ["status"], ["status", "--json"], ["doctor"]:
        check(nodes[1].trouble in tool(options, nodes, *words, code=3), f"{words} omits the node's own reason")


def a_failed_handshake(options):
    nodes = cluster()
    cause = "TLS handshake failed: certificate has expired"
    for failing, code in (nodes[2:], 0), (nodes, 3):
        for n in failing:
            n.failure = cause + "\x1b"
        for words, expected in (["status"], code), (["status", "--json"], code), (["doctor"], 3):
            text = tool(options, nodes, *words, code=expected)
            check(cause + "?" in text and "down" not in text, text)


def compaction(options):
    nodes, order = cluster(), []

    def start(node):
        order.append((node.name, sum(n.counters["compaction_pending"] for n in nodes)))
        node.counters["compaction_pending"] = 1
        done = {"compaction_pending": 0, "compactions": node.counters["compactions"] + 1, "store_file_bytes": 1 << 20}
        threading.Timer(0.15, setattr, (node, "counters", done)).start()
        return DONE, ""
    for n in nodes:
        n.counters = {"compaction_pending": 0, "compactions": 4, "store_file_bytes": 9 << 20}
        n.change = lambda n=n: start(n)
    equal(tool(options, nodes, "compact").count("from 9.0 MiB to 1.0 MiB"), 3, "compacted members")
    equal(order, [("n2", 0), ("n3", 0), ("n1", 0)], "one at a time, the leader last")
    check("no member n9" in tool(options, nodes, "compact", "n9", code=1), "an unknown member")
    for reply, cause in ((REFUSED, "no space"), "no space"), ((DONE, ""), "failed"):
        nodes[1].change = lambda reply=reply: reply
        check(cause in tool(options, nodes, "compact", "n2", code=1), cause)
    check("only 2 of 3" in tool(options, nodes, "compact", code=1), "one failure does not stop the others")


if __name__ == "__main__":
    testing.main([the_leader_names_the_members, two_clusters_in_one_list,
                  one_node_by_two_names, clocks_that_differ, what_became_of_a_request, nobody_answers,
                  health_as_the_nodes_report_it, a_failed_handshake, compaction, a_move_waits_for_the_leader,
                  a_transfer_waits_for_a_member_that_has_just_started, the_leader_fails_while_a_new_node_is_checked,
                  no_member_is_removed_for_a_node_that_is_too_old, the_timeout_applies_to_a_slow_leader,
                  only_a_served_release_changes_members])
