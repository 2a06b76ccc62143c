"""The driver of the chaos rig. It shares tests/support/cbtest with the system tests."""
