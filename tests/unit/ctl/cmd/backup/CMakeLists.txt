cb_test(test_backup SOURCES test_backup.c LINK ctl_commands)
cb_test(test_survey SOURCES test_survey.c LINK ctl_commands)
cb_test(test_load_parts SOURCES test_load_parts.c LINK ctl_commands)
