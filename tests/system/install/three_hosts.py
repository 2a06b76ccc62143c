#!/usr/bin/env python3
"""Three hosts by the book, as Debian's installer makes them: the own name stands for 127.0.1.1.

What is run is read from docs/operations/other-installations.md, from deploy/examples/three-hosts and from the units
that `cmake --install` lays down.
"""
# runs: docs/operations/other-installations.md#start-the-daemons-by-hand:1,2,3

import pathlib
import re
import shlex
import subprocess

from cbtest import ROOT, lab, manual
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

EXAMPLE = ROOT / "deploy/examples/three-hosts"
BY_HAND = "docs/operations/other-installations.md#start-the-daemons-by-hand"
TRY = re.compile(r"^ *(bash -c '.*/dev/tcp/.*)$", re.M)


def try_on(host, page):
    """The page's own command that shows a job going through."""
    words = shlex.split(TRY.search(page)[1])
    said = until("a job goes through", 20, lambda: [s for _, s in [host.run(*words)] if "RESERVED" in s], every=0.2)
    check("INSERTED" in said[0] and "hello" in said[0], said[0])


# ---- the example with its units ----


def install_units(net):
    """Their folder. They must name the programs below the prefix that was given."""
    prefix = net.dir / "installed"
    subprocess.run(["cmake", "--install", net.bin.parent, "--component", "units", "--prefix", prefix], check=True, stdout=subprocess.DEVNULL)
    return prefix, prefix / "lib/systemd/system"


def settings(unit, key):
    return re.findall(rf"^{key}=(.*)$", unit, re.M)


def start_unit(net, c, host, kind, options_file):
    """The process that systemd would make of a unit and its EnvironmentFile."""
    prefix, units = install_units(net)
    unit = (units / f"coolbeans-{kind}.service").read_text()
    text = (EXAMPLE / options_file).read_text().replace("192.0.2.", lab.SUBNET).replace("\\\n", "")
    env = dict(word.split("=", 1) for word in shlex.split(text, comments=True))
    state = host.dir / settings(unit, "StateDirectory")[0]
    state.mkdir(parents=True)
    env["STATE_DIRECTORY"] = str(state)
    program, *words = settings(unit, "ExecStart")[0].split()
    equal(pathlib.Path(program).parent, prefix / "bin", "the programs' folder in the unit")
    words = [part for w in words for part in (env[w[1:].strip("{}")].split() if w[0] == "$" else [w])]
    c.spawn(f"{kind}-{host.device}", pathlib.Path(program).name, *words, env=env, host=host)


def the_example(net):
    """On clones: all have one name."""
    hosts = [net.host(number, "debian", "127.0.1.1\tdebian\n") for number in (11, 12, 13)]
    c = Cluster(net, "example", nodes=0, proxies=0)
    rules = (EXAMPLE / "firewall.nft").read_text().replace("192.0.2.", lab.SUBNET)
    for i, host in enumerate(hosts):
        host.write("firewall.nft", rules)
        host.shell(f"nft -f {host.dir}/firewall.nft")
        start_unit(net, c, host, "node", f"node-n{i + 1}.env")
        start_unit(net, c, host, "proxy", "proxy.env")
    for host in hosts:
        try_on(host, (EXAMPLE / "README.md").read_text())


# ---- the commands of the manual ----


def by_hand(net):
    names = {"host-a": 21, "host-b": 22, "host-c": 23}
    page = "".join(manual.block(BY_HAND, number).text for number in (1, 2, 3)).replace("\\\n", "")
    node, proxy = (shlex.split(re.search(rf"^(coolbeans-{kind} .*)$", page, re.M)[1]) for kind in ("node", "proxy"))
    c, hosts = Cluster(net, "by-hand", nodes=0, proxies=0), []
    for own, number in names.items():
        lines = "".join(f"{'127.0.1.1' if n == own else lab.SUBNET + str(names[n])}\t{n}\n" for n in names)
        host = net.host(number, own, lines)
        own_words = {"a": own[-1], "/var/lib/coolbeans": str(host.dir / "data")}
        c.spawn(f"node-{own}", *[own_words.get(word, word) for word in node], host=host)
        c.spawn(f"proxy-{own}", *proxy, host=host)
        hosts.append(host)
    for host in hosts:
        try_on(host, page)
    _, *status = re.search(r"^(coolbeans status --nodes .*)$", page, re.M)[1].split()
    until("the page's status command", 20, lambda: hosts[0].run(net.bin / "coolbeans", *status)[0] == 0, every=0.2)
    manual.check_all_run()


lab.main([the_example, by_hand])
