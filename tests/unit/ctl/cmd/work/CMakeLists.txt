cb_test(test_work_slot SOURCES test_work_slot.c server.c LINK ctl_commands)
