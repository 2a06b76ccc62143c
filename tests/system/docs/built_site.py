#!/usr/bin/env python3
"""scripts/docs builds a site whose links work, and whose search works from files, without a network."""

import html
import re
import subprocess
import sys

from cbtest import ROOT, testing
from cbtest.testing import check, equal

sys.path.insert(0, str(ROOT / "tests/system/jobs"))
from browser import Browser  # noqa: E402

SITE = ROOT / "build/site"


def links_work(_options):
    pages = {path: path.read_text() for path in SITE.rglob("*.html") if path.name != "404.html"}
    check(len(pages) >= len(list((ROOT / "docs").rglob("*.md"))), f"only {len(pages)} pages")
    broken = []
    for path, text in pages.items():
        broken += [f"{path}: loads {url}" for url in re.findall(r'<(?:script|link|img)\b[^>]*"(https?:[^"]*)', text)]
        for link in set(re.findall(r'<[^<>]* (?:href|src)="([^":]+)"', text)):
            name, _, fragment = html.unescape(link).partition("#")
            target = (path.parent / name).resolve() if name else path
            if not target.exists() or (fragment and f'id="{fragment}"' not in pages.get(target, "")):
                broken.append(f"{path}: {link}")
    equal(broken, [], "broken links")


def the_search_works_offline(_options):
    with Browser() as browser:
        for query, title in [("dead disk", "Recover from"), ("link.down", "Log events"),
                             ("--scrub-period", "Configuration")]:
            browser.get((SITE / "applications/workers.html").as_uri())
            browser.find(".md-search__input").send_keys(query)
            browser.sees(".md-search-result__item:nth-child(-n+3)", title)


if __name__ == "__main__":
    subprocess.run([ROOT / "scripts/docs"], check=True)  # before the test loses its network, because it may install
    testing.main([links_work, the_search_works_offline])
