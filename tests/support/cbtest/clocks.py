"""Gives a program another wall clock, with libfaketime. Its monotonic clocks stay real."""

import glob


def fake_clock(offset=None, file=None):
    """Returns the environment for a time in libfaketime's syntax, such as "+1d", or for a file that has the time."""
    source = {"FAKETIME_TIMESTAMP_FILE": str(file), "FAKETIME_NO_CACHE": "1"} if file else {"FAKETIME": offset}
    return {"LD_PRELOAD": glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0], **source,
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "ASAN_OPTIONS": "verify_asan_link_order=0"}  # a sanitized program otherwise refuses a preloaded library
