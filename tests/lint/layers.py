#!/usr/bin/env python3
"""Includes point down: which folder of src/ may know which, and who may see a third-party header.

usage: layers.py [ROOT] | --self-test

The tables below are the architecture. A new arrow is a decision: it belongs here with a reason.
"""

import graphlib
import re

import lintlib

# Folder of src/ -> the folders whose headers it may include (its own always).
BASE = ["common/base"]
COMMON = ["common/base", "common/sys", "common/tls", "common/wire", "common/rpc", "common/http", "common/metrics"]
NODE = ["node/jsm", "node/entry", "node/store", "node/link", "node/log", "node/replica", "node/proposer", "node/core",
        "node/service", "node/health", "node/members", "node/upkeep", "node/metrics", "node/roster", "node/options",
        "node/peers", "node/loop", "node/datadir", "node/jobs", "node/report", "node/budget", "node/timeline",
        "node/history"]
PROXY = ["proxy/migrate", "proxy/protocol", "proxy/engine", "proxy/server", "proxy/upstream", "proxy/metrics",
         "proxy/options", "proxy/loop", "proxy/certs", "proxy/process", "proxy/identity", "proxy/listen", "proxy/leave",
         "proxy/cluster"]
TOOL = BASE + ["common/sys", "common/wire", "common/beanstalk", "common/diagnosis", "ctl/cli", "ctl/client"]
MAY_SEE = {
    "common/base": [],
    "common/version": [],
    "common/sys": BASE,
    "common/wire": BASE + ["common/sys"],
    "common/tls": BASE + ["common/sys"],
    "common/rpc": BASE + ["common/sys", "common/tls", "common/wire"],
    "common/http": BASE + ["common/sys"],
    "common/metrics": BASE,
    "common/diagnosis": BASE + ["common/wire"],
    "common/calendar": BASE + ["common/sys"],
    "common/beanstalk": BASE + ["common/sys"],
    # The pure machines: what they need comes as arguments, what they want leaves as values.
    "node/jsm": BASE + ["common/metrics"],
    "node/entry": BASE + ["node/jsm"],
    "node/budget": BASE + ["node/jsm"],
    # The messages of a stream are plain structs of common/wire, which alone knows of protobuf; both
    # ends of it are pure. Of common/sys the proposer has the type of a clock: purity.sh sees that nothing is linked.
    "node/proposer": BASE + ["common/sys", "common/metrics", "common/wire", "node/jsm", "node/entry", "node/budget",
                             "common/version"],
    "proxy/protocol": BASE,
    "proxy/engine": BASE + ["common/metrics", "common/version", "common/wire", "proxy/protocol"],
    # The glue: each owns one library.
    "node/store": BASE + ["common/sys"],
    "node/link": BASE + ["common/sys", "common/tls"],
    "node/log": BASE + ["common/metrics", "common/sys", "node/loop"],
    "node/timeline": BASE,
    "node/scheduler": BASE + ["common/calendar", "node/jsm"],
    "node/replica": BASE + ["common/sys", "node/link", "node/log", "node/timeline"],
    "node/health": BASE + ["common/sys", "common/wire", "node/replica"],
    "node/roster": BASE + ["common/sys"],
    "node/options": BASE + ["common/sys", "common/tls", "node/roster"],
    "node/loop": BASE + ["common/sys"],
    "node/datadir": BASE + ["common/sys", "node/store"],
    "node/tubes": BASE + ["common/wire", "node/jsm"],
    "node/metrics": BASE + ["common/diagnosis", "common/metrics", "common/wire", "node/jsm", "node/tubes"],
    "node/upkeep": COMMON + ["node/store", "node/log", "node/datadir", "node/loop"],
    "node/jobs": COMMON + ["node/proposer", "node/jsm", "node/tubes"],
    "node/history": COMMON + ["node/jsm", "node/core"],
    "node/service": COMMON + ["node/proposer", "node/jsm", "node/peers"],
    # A member without sockets and libuv: a daemon and a simulation run the same one.
    "node/core": BASE + ["common/sys", "common/wire", "node/jsm", "node/entry", "node/store", "node/replica",
                           "common/version",
                         "node/proposer", "node/budget", "node/health", "node/scheduler"],
    "node/peers": BASE + ["common/sys", "common/wire", "node/core"],
    "node/members": BASE + ["common/sys", "common/wire", "node/store", "node/core", "node/peers", "node/roster",
                            "common/version"],
    # Reads the other rooms, and changes none.
    "node/report": COMMON + ["node/store", "node/link", "node/core", "node/members", "node/datadir", "node/upkeep",
                             "node/service", "node/metrics", "node/history"],
    "proxy/server": BASE + ["common/sys", "common/tls", "proxy/protocol", "proxy/engine"],
    "proxy/migrate": BASE + ["common/beanstalk", "common/sys", "proxy/protocol"],
    "proxy/upstream": COMMON,
    "proxy/metrics": COMMON + ["proxy/protocol", "proxy/engine", "proxy/server"],
    "proxy/options": BASE + ["common/sys", "common/tls", "proxy/protocol"],
    "proxy/loop": BASE + ["common/sys"],
    "proxy/certs": BASE + ["common/sys", "common/tls"],
    "proxy/process": BASE + ["common/sys", "proxy/protocol"],
    "proxy/identity": BASE + ["common/sys", "common/wire"],
    "proxy/listen": BASE + ["common/sys", "proxy/options", "proxy/server"],
    "proxy/leave": BASE + ["common/sys", "proxy/engine", "proxy/server", "proxy/listen"],
    "proxy/cluster": BASE + ["common/sys", "common/version", "proxy/engine", "proxy/server", "proxy/upstream", "proxy/identity",
                             "proxy/process"],
    # Composition: the only places that know everything of their daemon.
    "node": COMMON + NODE + ["common/version"],
    "proxy": COMMON + PROXY + ["common/version"],
    # Load for servers of the protocol: it must not know more of coolbeans than their clients do.
    "ctl/bench": BASE + ["common/sys", "ctl/cli"],
    "ctl/cli": BASE + ["common/sys", "common/wire"],
    "ctl/pki": BASE + ["common/sys", "common/tls"],
    "ctl/local": BASE + ["common/sys"],
    "ctl/client": COMMON + ["common/beanstalk", "common/version", "ctl/cli", "ctl/pki", "ctl/local", "ctl/archive"],
    "ctl/jobs": TOOL + ["common/calendar", "ctl/offline"],
    # Jobs at rest. The tool reads and writes a stopped node's directory with the node's own code.
    "ctl/archive": BASE + ["common/sys"],
    "ctl/offline": BASE + ["common/sys", "ctl/archive", "node/jsm", "node/entry", "node/store", "node/replica",
                           "common/version",
                           "node/datadir", "node/members", "node/roster", "node/jobs", "node/upkeep"],
    # The monitor watches the cluster, and knows nothing of requests.
    "ctl/dashboard/monitor": TOOL + ["ctl/jobs"],
    "ctl/dashboard/server": TOOL + ["ctl/jobs", "ctl/pki", "common/http", "ctl/dashboard/monitor"],
    # Commands do not include each other.
    "ctl/cmd/backup": TOOL + ["ctl/archive", "ctl/jobs", "ctl/local", "ctl/pki", "ctl/offline"],
    "ctl/cmd/bench": TOOL + ["ctl/bench"],
    "ctl/cmd/dev": TOOL + ["ctl/local"],
    "ctl/cmd/health": TOOL + ["common/version", "ctl/jobs", "ctl/local", "ctl/pki"],
    "ctl/cmd/jobs": TOOL + ["ctl/jobs"],
    "ctl/cmd/members": TOOL + ["ctl/jobs"],
    "ctl/cmd/namespace": TOOL + ["ctl/jobs"],
    "ctl/cmd/policy": TOOL + ["ctl/jobs"],
    "ctl/cmd/schedule": TOOL + ["ctl/jobs"],
    "ctl/cmd/serve": TOOL + ["common/tls", "common/version", "ctl/archive", "ctl/local", "ctl/offline", "ctl/pki"],
    "ctl/cmd/setup": TOOL + ["ctl/pki", "ctl/local", "ctl/offline", "common/tls"],
    "ctl/cmd/work": TOOL + ["common/metrics"],
    "ctl/cmd/migrate": TOOL + ["ctl/archive", "ctl/jobs"],
    "ctl/cmd": TOOL + ["ctl/bench", "ctl/jobs", "ctl/offline", "ctl/dashboard/server", "common/http",
                       "common/version"],
    "ctl": ["common/version", "ctl/client", "ctl/cmd"],
}

# Third-party headers, by pattern -> the only folders that may include them.
THIRD_PARTY = [
    (r"uv\.h", ["common/sys", "common/rpc", "proxy/server", "node/link", "node/log", "node/replica",
                "common/http", "node/upkeep", "node/history", "node/loop", "node", "proxy/loop", "proxy/identity",
                "ctl/client", "ctl/local",
                "ctl/cmd/backup", "ctl/cmd/dev", "ctl/cmd/health", "ctl/cmd/jobs", "ctl/cmd/members",
                "ctl/cmd/migrate"]),
    (r"raft(/.*)?\.h", ["node/replica"]),
    (r"openssl/.*", ["common/tls"]),
    (r"zlib\.h", ["common/rpc", "ctl/archive"]),
    (r"liburing\.h", ["proxy/server"]),
    (r"lmdb\.h", ["node/store"]),
    (r"sqlite3\.h", ["node/history"]),
    (r"grpc/.*", ["common/rpc"]),
    (r"(google/)?protobuf-c/.*|.*\.pb-c\.h", ["common/wire"]),
    (r"nettle/base64\.h", ["ctl/jobs"]),
    (r"xxhash\.h|nettle/(?!base64).*", ["common/base"]),
    (r"ut(hash|list|array|string)\.h", ["node/jsm"]),
    (r"jansson\.h", ["ctl/cli", "ctl/local", "ctl/jobs", "ctl/cmd/health", "node/report"]),
    (r"microhttpd\.h", ["common/http"]),
    (r"crypt\.h", ["ctl/dashboard/server"]),
    (r"systemd/.*", ["common/sys"]),
    (r"getopt\.h", ["common/sys"]),
]

# All that a pure folder may include of the system: no clock, no file, no thread, no errno.
PURE = ["node/jsm", "node/entry", "node/proposer", "node/budget", "node/timeline", "proxy/protocol", "proxy/engine",
        "common/diagnosis", "node/tubes"]
PURE_SYSTEM = {"stddef.h", "stdint.h", "stdckdint.h", "string.h", "inttypes.h", "limits.h"}

# Modules with layers in folders, lowest first. A layer sees only the header that has a lower layer's name. It names
# no struct that belongs to a higher layer, or to the module's own files (TOP), so no call leads upward.
TOP = ""
LAYERS = {
    "proxy/engine": {"leader": [], "session": [], "delivery": [], "client": ["engine", "engine_client"]},
    "node/proposer": {"pipeline": [], "settings": ["settings"], "sessions": ["sessions", "prop_session"],
                      "reads": ["reads", "reader"], "streams": ["streams", "proposer_stream"], "term": ["term"],
                      TOP: ["proposer"]},
}
# The files beside the proposer's layers that are below all of them.
PROPOSER_BASE = re.compile(r"node/proposer/(prop_\w+\.[ch]|proposer\.h)")

INCLUDE = re.compile(r'^\s*#\s*include\s+([<"])([^>"]+)[>"]', re.M)
# The members of libraft's struct raft are used in one file, which checks their layout at startup.
RAFT_PRIVATE = "src/node/replica/replica_private.c"
RAFT_MEMBER = re.compile(r"(?:->|\.)raft\.\w|\braft->|struct raft \*(?!raft\b)\w")
LIBRARY = re.compile(r"cb_library\(\s*(\w+)(.*?)\)", re.S)


def folder_of(path):
    """The state machine and each module with layers count as one folder here; their insides have their own checks."""
    for module in ("node/jsm", *LAYERS):
        if path.startswith(module + "/"):
            return module
    return path.rsplit("/", 1)[0] if "/" in path else ""


def allowed_folder(folder, other):
    return other == folder or other in MAY_SEE[folder]


def third_party_folders(header):
    for pattern, folders in THIRD_PARTY:
        if re.fullmatch(pattern, header):
            return folders
    return None


def check_include(where, folder, own, header):
    third = third_party_folders(header)
    if third is not None:
        if folder not in third:
            return [f"{where}: <{header}> belongs to {', '.join(third)}, not to {folder}"]
    elif own:
        other = folder_of(header)
        if other == "node/jsm" != folder and header.count("/") > 2:
            return [f'{where}: "{header}" is internal to the state machine']
        if other in LAYERS and other != folder and (header.count("/") > 2 or header.endswith("_internal.h")):
            return [f'{where}: "{header}" is internal to the {other.partition("/")[2]}']
        if other not in MAY_SEE:
            return [f'{where}: "{header}" is in no folder of src/; includes are rooted there']
        if not allowed_folder(folder, other):
            return [f'{where}: {folder} may not see {other} ("{header}")']
    elif folder in PURE and header not in PURE_SYSTEM:
        return [f"{where}: {folder} is pure and may not include <{header}>"]
    return []


def check_layer(name, module, text):
    order = list(LAYERS[module])
    own = name[len(f"src/{module}/"):].rpartition("/")[0]
    if own not in order:
        return [] if own == TOP else [f"{name}: the folder is no layer of {module}"]
    headers = [h for _, h in INCLUDE.findall(text) if folder_of(h) == module and not PROPOSER_BASE.fullmatch(h)]
    if PROPOSER_BASE.search(name):
        return [f"{name}: is below all layers, and may not see {header}" for header in headers]
    below, above = order[:order.index(own)], order[order.index(own) + 1:]
    found = []
    for header in headers:
        inner = header[len(module) + 1:]
        layer, _, file = inner.rpartition("/")
        if layer in order and layer != own and not (layer in below and file == f"{layer}.h"):
            found.append(f"{name}: {own or module} may not see {inner}")
    return found + [f"{name}: {own} may not know struct {struct}; report an event instead"
                    for layer in above for struct in LAYERS[module][layer] if re.search(rf"\bstruct {struct}\b", text)]


def check_sources(root):
    found = []
    for path in lintlib.files(root, ".c", ".h", ".def"):
        name = path.relative_to(root).as_posix()
        if not name.startswith("src/"):
            continue
        folder = folder_of(name[len("src/"):])
        if folder not in MAY_SEE:
            found.append(f"{name}: the folder has no row in tests/lint/layers.py")
            continue
        text = lintlib.read(path) or ""
        for match in INCLUDE.finditer(text):
            line = text.count("\n", 0, match.start()) + 1
            found += check_include(f"{name}:{line}", folder, match[1] == '"', match[2])
        if folder in LAYERS:
            found += check_layer(name, folder, text)
        if name != RAFT_PRIVATE and RAFT_MEMBER.search(text):
            found.append(f"{name}: only {RAFT_PRIVATE} may use the members of struct raft")
    return found


def check_libraries(root):
    """The same arrows between the static libraries, so that the linker holds them too."""
    owner, uses = {}, []
    for path in lintlib.files(root, ".txt"):
        name = path.relative_to(root).as_posix()
        if not re.fullmatch(r"src/.*/CMakeLists\.txt", name):
            continue
        folder = folder_of(name[len("src/"):])
        text = re.sub(r"#.*", "", lintlib.read(path) or "")
        for library, arguments in LIBRARY.findall(text):
            owner[library] = folder
            uses.append((name, folder, arguments.split()))
    found = []
    for name, folder, words in uses:
        for word in words:
            if word in owner and folder in MAY_SEE and not allowed_folder(folder, owner[word]):
                found.append(f"{name}: {folder} may not link {word} of {owner[word]}")
    return found


def check(root):
    graphlib.TopologicalSorter(MAY_SEE).prepare()  # raises when the table itself goes round in a circle
    return check_sources(root) + check_libraries(root)


GOOD = {
    "src/common/base/cb_x.h": "#include <stdio.h>\n#include <xxhash.h>\n",
    "src/common/base/CMakeLists.txt": "cb_library(cb_base SOURCES cb_x.c)\n",
    "src/common/sys/CMakeLists.txt": "cb_library(cb_sys SOURCES cb_y.c LINK cb_base)\n",
    "src/node/jsm/jsm.c": '#include "node/jsm/jsm.h"\n#include <string.h>\n#include "common/base/cb_x.h"\n',
    "src/node/node.c": '#include "node/replica/replica.h"\n#include <uv.h>\n#include <time.h>\n',
    "tests/unit/t.c": "#include <lmdb.h>\n",
}
BAD = [
    ("an arrow up", {"src/common/base/a.c": '#include "common/sys/cb_log.h"\n'}, "may not see common/sys"),
    ("proxy sees node", {"src/proxy/a.c": '#include "node/jsm/jsm.h"\n'}, "may not see node/jsm"),
    ("upward in the engine", {"src/proxy/engine/leader/a.c": '#include "proxy/engine/session/session.h"\n'},
     "leader may not see session/session.h"),
    ("a lower layer's fields", {"src/proxy/engine/client/a.c": '#include "proxy/engine/session/session_internal.h"\n'},
     "client may not see session/session_internal.h"),
    ("the session knows a client", {"src/proxy/engine/session/a.c": "void f(struct engine_client *c);\n"},
     "session may not know struct engine_client"),
    ("upward in the proposer", {"src/node/proposer/reads/a.c": '#include "node/proposer/streams/streams.h"\n'},
     "reads may not see streams/streams.h"),
    ("a layer's fields at the top", {"src/node/proposer/a.c": '#include "node/proposer/reads/reads_internal.h"\n'},
     "may not see reads/reads_internal.h"),
    ("the top's fields in a layer", {"src/node/proposer/term/a.c": '#include "node/proposer/proposer_internal.h"\n'},
     "term may not see proposer_internal.h"),
    ("a layer in the context", {"src/node/proposer/prop_a.h": '#include "node/proposer/term/term.h"\n'},
     "is below all layers"),
    ("a session knows a stream", {"src/node/proposer/sessions/a.c": "void f(struct proposer_stream *st);\n"},
     "sessions may not know struct proposer_stream"),
    ("inside the proposer", {"src/node/a.c": '#include "node/proposer/proposer_internal.h"\n'},
     "internal to the proposer"),
    ("inside the engine", {"src/proxy/a.c": '#include "proxy/engine/session/session.h"\n'}, "internal to the engine"),
    ("node sees proxy", {"src/node/a.c": '#include "proxy/engine/px.h"\n'}, "may not see proxy/engine"),
    ("a clock in the machine", {"src/node/jsm/a.c": "#include <time.h>\n"}, "may not include <time.h>"),
    ("a library elsewhere", {"src/node/service/a.c": "# include <lmdb.h>\n"}, "belongs to node/store"),
    ("raft in the proposer", {"src/node/proposer/a.h": "#include <raft/uv.h>\n"}, "belongs to node/replica"),
    ("a member of struct raft", {"src/node/replica/a.c": "f(r->raft.state);\n"}, "members of struct raft"),
    ("libuv in the core", {"src/node/core/a.c": "#include <uv.h>\n"}, "not to node/core"),
    ("the store in the proposer", {"src/node/proposer/a.c": '#include "node/store/store_key.h"\n'},
     "may not see node/store"),
    ("the inside of the machine", {"src/node/core/a.c": '#include "node/jsm/queue/job.h"\n'}, "is internal"),
    ("a new folder", {"src/node/new/a.c": "\n"}, "has no row"),
    ("an unrooted include", {"src/node/jsm/a.c": '#include "jsm.h"\n'}, "is in no folder"),
    ("a library that links up", {"src/common/base/CMakeLists.txt": "cb_library(cb_base SOURCES a.c LINK cb_sys)\n"},
     "may not link cb_sys"),
]

if __name__ == "__main__":
    lintlib.main(check, GOOD, BAD)
