"""The differences from the last release that old_scripts.py and old_services.py accept.

They have their own file so that a new one leaves the stored outcomes of that release valid.
"""

import re

# (a pattern for the case, a pattern for its difference, words of its row in docs/reference/releases.md), such as
# (r"^policy apply policies\.txt$", "exit status is 0, not 1", "`policy apply` with a lower `keep`")
CORRECTIONS: list[tuple[str, str, str]] = []


def uncorrected(name, differences):
    """Returns those differences of the named case that CORRECTIONS does not accept."""
    return {text for text in differences
            if not any(re.search(case, name) and re.search(what, text) for case, what, _ in CORRECTIONS)}
