cb_test(test_journal SOURCES test_journal.c LINK ctl_commands)
