"""The differences from the last release that old_scripts.py and old_services.py accept.

They have their own file so that a new one leaves the stored outcomes of that release valid.
"""

import re

# (a pattern for the case, a pattern for its difference, words of its row in docs/reference/releases.md), such as
# (r"^policy apply policies\.txt$", "exit status is 0, not 1", "`policy apply` with a lower `keep`")
CORRECTIONS: list[tuple[str, str, str]] = [
    # 0.7.0 retried the write for ever. At a stop it failed the job, and exited with 1.
    (r"^work: logout", r"^(exit status( after SIGTERM)? is 0, not 1|lacks job 1: ready, 1 releases)$",
     "discards output to a terminal that has hung up"),
    (r"^work: logout (with SIGHUP ignored|after disown)$",
     r"^(the worker is responsive, not hung|the order of runs is 1 2, not 1|lacks job 2: ready, 0 releases)$",
     "discards output to a terminal that has hung up"),
]


def uncorrected(name, differences):
    """Returns those differences of the named case that CORRECTIONS does not accept."""
    return {text for text in differences
            if not any(re.search(case, name) and re.search(what, text) for case, what, _ in CORRECTIONS)}
