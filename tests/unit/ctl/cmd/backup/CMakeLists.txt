cb_test(test_backup SOURCES test_backup.c LINK ctl_commands)
