"""Makes mkdocs treat the pages as GitHub does, and makes the search work without a server."""

import json
import pathlib
import re
from typing import Any

OFFLINE_SEARCH = r"""
// A page that was opened as a file can neither fetch the index nor load the worker, so this script has both.
var __index = %s;
var __search = {
  index: Promise.resolve(__index),
  // The default would read --max-jobs as "without max and jobs". Here it is one word, and each word is a prefix.
  transform: query => (query.match(/\w[\w.-]*/g) ?? []).map(word => word.replaceAll("-", "\\-") + "*").join(" "),
};
Worker = class extends Worker {
  constructor() { super(URL.createObjectURL(new Blob([%s], {type: "text/javascript"}))); }
};
"""


def on_config(config: Any) -> Any:
    """Takes the navigation from the table of contents, and forms anchors as GitHub does."""
    contents = pathlib.Path(config["docs_dir"], "index.md").read_text()
    config["nav"] = [{"Contents": "index.md"}]
    for section in contents.split("\n## ")[1:]:
        pages = [{title: page} for title, page in re.findall(r"^- \[(.*?)\]\((\S+?)\)", section, re.M)]
        config["nav"].append({section.partition("\n")[0]: pages})
    config["mdx_configs"]["toc"]["slugify"] = lambda title, _: re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
    return config


def on_page_markdown(markdown: str, **_: Any) -> str:
    """In a table, GitHub needs a backslash before a bar in code. mkdocs would show that backslash."""
    def unescape(row: re.Match[str]) -> str:
        return re.sub(r"`[^`]*`", lambda code: code[0].replace("\\|", "|"), row[0])
    return re.sub(r"^\|.*", unescape, markdown, flags=re.M)


def on_post_page(html: str, page: Any, **_: Any) -> str:
    return html.replace("</head>", f'<script src="{"../" * page.url.count("/")}search/offline.js"></script></head>', 1)


def on_post_build(config: Any) -> None:
    site = pathlib.Path(config["site_dir"])
    index = json.loads((site / "search/search_index.json").read_text())
    # The decision records would outrank the guides. The page that lists their titles stays in the index.
    index["docs"] = [entry for entry in index["docs"] if not re.match(r"internals/adr/\d", entry["location"])]
    # The theme searches a page's short title in the navigation, but not its first heading, which is the next entry.
    for page, heading in zip(index["docs"], index["docs"][1:]):
        if "#" not in page["location"] and heading["title"] != page["title"]:
            page["title"] += " " + heading["title"]
    worker = next(site.glob("assets/javascripts/workers/search*.js")).read_text()
    (site / "search/offline.js").write_text(OFFLINE_SEARCH % (json.dumps(index), json.dumps(worker)))
