#!/usr/bin/env python3
"""SIGHUP puts new limits into effect for clients that are connected; a file that will not do changes nothing."""

from cbtest import testing
from cbtest.beanstalk import Client, Refused
from cbtest.service import PATIENCE_S, services
from cbtest.testing import check, equal, until


def answer_to_put(client, size):
    try:
        client.delete(client.put(b"x" * size))
    except Refused as refusal:
        return refusal.word
    return "INSERTED"


def limits_of_the_node(options):
    with services(options) as (node, proxy), Client(proxy.address) as client:
        client.put(b"stays")
        for key, value in (("max_jobs", 1), ("max_bytes", 8), ("reserve_space", "1000000g")):
            for setting, answer in ((value, "OUT_OF_MEMORY"), (0, "INSERTED")):
                node.reload(**{key: setting})
                until(f"{answer} with {key} = {setting}", PATIENCE_S, lambda: answer_to_put(client, 10) == answer)
        node.reload("config.needs_restart", election_ms=700)


def limits_of_the_proxy(options):
    with services(options) as (_, proxy), Client(proxy.address) as client:
        equal(answer_to_put(client, 11), "INSERTED", "before")
        proxy.reload(max_job_size=10)
        equal([answer_to_put(client, size) for size in (10, 11)], ["INSERTED", "JOB_TOO_BIG"], "after")


def a_mistake(options):
    with services(options) as (node, proxy), Client(proxy.address) as client:
        for daemon, limit in ((proxy, "max_job_size"), (node, "max_bytes")):
            equal(daemon.check_config().returncode, 0, "a good file")
            daemon.reload("config.refused", **{limit: 1}, loglevel="debug")
            said = daemon.check_config()
            equal(said.returncode, 2, "a bad file")
            check(f"{daemon.conf}:{len(daemon.settings)}: " in said.stderr and "'log-level'" in said.stderr, said.stderr)
            equal(answer_to_put(client, 10), "INSERTED", "with the old limit")


testing.main([limits_of_the_node, limits_of_the_proxy, a_mistake])
