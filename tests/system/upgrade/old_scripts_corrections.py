"""The differences from the last release that old_scripts.py and old_services.py accept.

They have their own file so that a new one leaves the stored outcomes of that release valid.
"""

import re

# (a pattern for the case, a pattern for its difference, words of its row in docs/reference/releases.md)
CORRECTIONS: list[tuple[str, str, str]] = [
    (r"^restore .*--tube emails", r"has (tube failed: |job )", "It also loads the dead letters"),
    (r"GET overview", r"lacks GET overview\S*\.tracks_failures", "`tracks_failures`"),
    (r"GET unfinished", r"^old daemons: (lacks )?GET unfinished\?tube=[&.: ]", "dashboard's search of all tubes"),
    (r"POST clear", r"lacks POST clear\S*\.(deleted|next)\b", "`deleted` and `next`"),
    (r"^options$", r"^(install --[ft]|(kick|bury|clear|redrive) --s|redrive --o|doctor --t)$", "`--s`, `--o`, `--t`"),
    (r"^options$", r"^(member (list|add|move) --f|(member (list|move|remove)|transfer-leader) --no)",
     "`--force` and `--no-wait`"),
    (r"", r"\blacks .*\.replica_(candidacies_withdrawn|votes_asked_early)\b", "`replica_candidacies_withdrawn`"),
]


def uncorrected(name, differences):
    """Returns those differences of the named case that CORRECTIONS does not accept."""
    return {text for text in differences
            if not any(re.search(case, name) and re.search(what, text) for case, what, _ in CORRECTIONS)}
