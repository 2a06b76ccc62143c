"""The differences from the last release that old_scripts.py accepts.

They have their own file so that a new one leaves the stored outcomes of that release valid.
"""

# (a pattern for the case, a pattern for its difference, words of its row in docs/reference/releases.md), such as
# (r"^policy apply policies\.txt$", "exit status is 0, not 1", "`policy apply` with a lower `keep`")
CORRECTIONS: list[tuple[str, str, str]] = []
