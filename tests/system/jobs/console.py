"""Clicks through a beanstalk_console that runs on this machine, once for beanstalkd and once for a proxy: after each click the page and
the tube are the same. Debian has no package of the console, so this is no part of scripts/test.

    tests/run tests/system/jobs/console.py --console-port PORT
"""

import difflib
import re
import urllib.request

from cbtest import testing
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, say

# The query, the form, and the tube afterwards: ready, delayed, buried, pause.
CLICKS = [
    ("", None, (1, 1, 3, 0)),
    ("tube=mail", None, (1, 1, 3, 0)),
    ("action=addjob", b"tubeName=mail&tubeData=hello&tubePriority=5&tubeDelay=0&tubeTtr=9", (2, 1, 3, 0)),
    ("tube=mail&action=search&searchStr=needle&limit=5", None, (2, 1, 3, 0)),
    ("tube=mail&action=kick&count=1", None, (3, 1, 2, 0)),
    ("tube=mail&action=kickJob&jobid=2", None, (4, 1, 1, 0)),
    ("tube=mail&action=deleteJob&jobid=5&state=ready", None, (3, 1, 1, 0)),
    ("tube=mail&action=pause&count=-1", None, (3, 1, 1, 3600)),
    ("tube=mail&action=pause&count=0", None, (3, 1, 1, 0)),
    ("tube=mail&action=moveJobsTo&state=buried&destTube=other", None, (3, 1, 0, 0)),
    ("tube=mail&action=deleteAll&state=ready", None, (0, 1, 0, 0)),
    ("action=clearTubes", b"mail=1", (0, 0, 0, 0)),
]


def pages(options, client):
    """The words of each, without numbers and their units: ages and ports differ."""
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    url = f"http://127.0.0.1:{options.console_port}/?server=127.0.0.1:{client.sock.getpeername()[1]}&"
    client.use("mail")
    for _ in range(3):
        client.bury(client.reserve_job(client.put(b"failed"))[0])
    client.put(b"later", delay=900)
    client.put(b"needle <b>")
    for query, form, wanted in CLICKS:
        with direct.open(url + query, form, timeout=60) as page:
            text = page.read().decode()
        tube = client.stats_tube("mail")
        equal((*(tube[f"current-jobs-{state}"] for state in ("ready", "delayed", "buried")), tube["pause"]), wanted, f"after {query}")
        check(query != "tube=mail" or "needle" in text, "the next job is not shown")
        yield re.sub(r"<[^>]*>|\d+|minutes:|seconds:", " ", text).split()


def console(options):
    with Cluster(options, "console") as rig, rig.beanstalkd("reference") as theirs, rig.client() as ours:
        for (query, *_), got, wanted in zip(CLICKS, pages(options, ours), pages(options, theirs)):
            equal(list(difflib.unified_diff(wanted, got)), [], f"what differs on the page of {query}")
    say(f"{len(CLICKS)} pages are the same")


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--console-port", type=int, required=True, help="where it listens on 127.0.0.1")
    parser.set_defaults(host_network=True)
    testing.main([console], testing.parse(parser))
