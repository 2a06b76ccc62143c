#!/usr/bin/env python3
"""The generated parts of the reference agree with the programs. --update rewrites them, as scripts/docs --update does.

Commands, options and policy keys come from the help, which the programs print from the tables that they parse with.
Metrics come from a running node and proxy.
"""

import collections
import difflib
import json
import re
import subprocess
import textwrap

from cbtest import ROOT, testing
from cbtest.beanstalk import parse_address
from cbtest.cluster import Cluster
from cbtest.testing import check, equal, until

PART = re.compile(r"(<!-- generated: (.*?) \(.*-->\n\n)(?s:.*?)(<!-- end of generated text -->)")
OPTION = re.compile(r"^ {2,6}(?:(-\w), )?--([\w-]+)(?: (\S+))?(.*(?:\n {8,}.*)*)\n", re.M)
POLICY_KEY = re.compile(r"^  ([\w-]+=\S+)((?:\n {6}.*)+)", re.M)
FLAGS_ONLY = {"config", "check-config", "version", "help"}  # deploy/manual/check.sh tests this list
# The options of reference/cli.md, by their help, because some commands have a --dir or --nodes of their own.
SHARED = re.compile(r"\s*(use the (dev )?cluster |limit each wait|do not prompt for|print JSON$|show this help)")
FREQUENT = 5  # an option that this many commands share is described once
USUAL_STATUS = " Exit status: 0 done, 1 refused or failed, 4 outcome unknown."  # reference/cli.md has it


def output(options, program, *words):
    return subprocess.check_output([options.bin / program, *words], text=True)


def markdown(text):
    """Returns help text on one line, with flags, variables and commands as code."""
    return re.sub(r"'(coolbeans [^']*)'|((?<![\w'])--[a-z][a-z-]*|\$[A-Z_]+)|([*<])",
                  lambda m: "\\" + m[3] if m[3] else f"`{m[1] or m[2]}`", " ".join(text.split()))


def table(titles, rows):
    lines = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |\n" for row in [titles, *rows]]
    return lines[0] + "|---" * len(titles) + "|\n" + "".join(lines[1:]) + "\n"


def options_in(text):
    found = OPTION.findall(text)
    equal(len(found), len(re.findall(r"^ {2,6}(-\w, )?--", text, re.M)), "options that were parsed")
    return found


def daemon_keys(text):
    """Returns a row for each key."""
    rows = []
    for short, name, value, help_text in options_in(text):
        meaning, reloads = re.subn(r" \(reloadable\)", "", markdown(help_text))
        default = re.search(r" \((?:default:? ([^()]*)|(required[^()]*))\)$", meaning)
        if name not in FLAGS_ONLY:
            rows.append([f"`{name} = {value or 'yes'}`" + (f" (`{short}`)" if short else ""),
                         default[1] or default[2] if default else "", "yes" if reloads else "",
                         meaning[:default.start()] if default else meaning])
    return rows


def described_options(text):
    """Returns {an option's line of the page: its flag}."""
    return {f"- `{short + ', ' if short else ''}--{flag}{' ' + value if value else ''}`: {markdown(help_text)}\n": flag
            for short, flag, value, help_text in options_in(text) if not SHARED.match(help_text)}


def option_list(text, frequent):
    described = described_options(text)
    flags = ", ".join(f"`--{flag}`" for line, flag in described.items() if line in frequent)
    return "".join(line for line in described if line not in frequent) + (
        f"- {flags}: see [above](#frequent-options)\n" if flags else "")


def command(name, text, frequent):
    text, _, examples = text.partition("\nExamples:\n")
    usage, _, text = text.partition("\n")
    parts = [f"### coolbeans {name}\n", f"```text\n{usage}\n```\n"]
    for paragraph in filter(str.strip, OPTION.sub("", text).split("\n\n")):
        if POLICY_KEY.search(paragraph):
            parts.append("The page on policies lists [the keys](policies.md#keys).\n")
        elif paragraph.strip().startswith("Alias: "):
            parts.append(f"Alias: `{paragraph.split()[-1]}`\n")
        elif "\n  " in "\n" + paragraph:
            parts.append(f"```text\n{paragraph.strip(chr(10))}\n```\n")
        else:
            parts.append(markdown(paragraph).removesuffix(USUAL_STATUS) + "\n")
    parts += option_list(text, frequent), f"```text\n{textwrap.dedent(examples)}```\n"
    return "\n".join(filter(None, parts)) + "\n"


def commands(options):
    sections = {title: re.findall(r"^  (\S+(?: \S+)?)  ", rows, re.M) for title, rows
                in re.findall(r"^(\w.*):\n((?:  .*\n)+)", output(options, "coolbeans", "help", "--all"), re.M)}
    helps = {name: output(options, "coolbeans", "help", *name.split()) for names in sections.values() for name in names}
    described = json.loads(output(options, "coolbeans", "help", "--json"))["commands"]
    equal(list(helps), [entry["name"] for entry in described], "the commands")
    uses = collections.Counter(line for text in helps.values() for line in described_options(text))
    frequent = [line for line, count in uses.items() if count >= FREQUENT]
    text = "## Frequent options\n\nEach command names those that it takes.\n\n" + "".join(frequent) + "\n"
    for title, names in sections.items():
        text += f"## {title}\n\n" + "".join(command(name, helps[name], frequent) for name in names)
    return text


def families(page):
    """Returns {name: its row} for the metrics that have a sample, since only a sample shows the labels."""
    found = {}
    for name, meaning, kind, samples in re.findall(r"^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)\n((?:\w.*\n)+)", page, re.M):
        labels = [label for label in re.findall(r'(\w+)="', samples.partition("\n")[0]) if label != "le"]
        equal(kind == "counter", name.endswith("_total"), f"whether {name} is a counter")
        found[name] = [f"`{name}`" + (f" ({', '.join(labels)})" if labels else ""),
                       markdown(meaning) + " A histogram." * (kind == "histogram")]
    return found


def scrape(options):
    """Returns the families of a leader and of a proxy. Both use every feature that has metrics of its own."""
    literal = re.compile(r'"((?:coolbeans|process)_[a-z_]+)"')
    in_source = {name for folder in ("common", "node", "proxy") for path in (ROOT / "src" / folder).rglob("*.c")
                 for name in literal.findall(path.read_text())}
    with Cluster(options, "generated", nodes=2, http=True, tls=True, start=False) as c:
        host, port = parse_address(c.listen)
        c.args["p1"] += ["--namespace", f"shop={host}:{port + 1}"]
        tool = c.start_all().tool.using(c.via_nodes)
        until("the newest feature level", 60,
              lambda: tool("policy", "set", "t", "group=json:g", "concurrency=1", code=None).returncode == 0)
        tool("namespace", "set", "shop", "max-jobs=9", "max-bytes=1k")
        tool("schedule", "set", "s", "--every", "1s", "--overlap", "skip", "--tube", "t", "body")
        tool("policy", "set", "f", "max-wait=1h")
        tool("schedule", "set", "failing", "--every", "9h", "--tube", "f", "body")
        with c.client() as client:
            client.bury(client.reserve_job(tool.json("schedule", "run", "failing")["id"])[0])
            client.use("t")
            job = client.put(b"job", pri=0)  # a release to another priority would be an edit, and no run
            for _ in range(10):  # a looping job is trouble
                client.release(client.reserve_job(job)[0], 0)
            found = []

            def missing():
                found[:] = (families(c.get(name, "/metrics")[1]) for name in (c.leader(), "p1"))
                return sorted(in_source.difference(*found))
            try:
                until("a sample of every metric", 30, lambda: not missing(), every=0.1)
            finally:
                check(not (names := missing()), f"make scrape() produce a sample of {names}")
        return found


def generate(options):
    """Returns {name of a part: its text}."""
    node, proxy = scrape(options)
    keys = POLICY_KEY.findall(output(options, "coolbeans", "help", "policy", "set"))
    equal(len(keys), (ROOT / "src/common/base/cb_policy.def").read_text().count("\nCB_POLICY_KEY("), "policy keys")

    of_node, of_proxy = (daemon_keys(output(options, name, "--help")) for name in ("coolbeans-node", "coolbeans-proxy"))

    def settings(rows):
        return table(["key", "default", "reload", "meaning"], rows)

    def metrics(names):
        return table(["metric (labels)", "meaning"], [(node | proxy)[name] for name in sorted(names)])
    return {"commands": commands(options),
            "policy keys": table(["key", "meaning"], [[f"`{key}`", markdown(text)] for key, text in keys]),
            "node metrics": metrics(node.keys() - proxy), "proxy metrics": metrics(proxy.keys() - node),
            "shared metrics": metrics(node.keys() & proxy),
            "both daemons": settings(row for row in of_node if row in of_proxy),
            "coolbeans-node": settings(row for row in of_node if row not in of_proxy),
            "coolbeans-proxy": settings(row for row in of_proxy if row not in of_node)}


def the_reference_is_current(options):
    parts, changes = generate(options), []
    for page in sorted((ROOT / "docs/reference").glob("*.md")):
        old = page.read_text()
        new = PART.sub(lambda match: match[1] + parts.pop(match[2]) + match[3], old)
        if options.update and new != old:
            page.write_text(new)
        else:
            changes += difflib.unified_diff(old.splitlines(True), new.splitlines(True), page.name, "generated", n=0)
    equal(list(parts), [], "parts that no page has")
    check(not changes, "the reference is out of date; run ./scripts/docs --update\n" + "".join(changes))


if __name__ == "__main__":
    parser = testing.parser(__doc__)
    parser.add_argument("--update", action="store_true", help="rewrite the pages")
    testing.main([the_reference_is_current], testing.parse(parser))
