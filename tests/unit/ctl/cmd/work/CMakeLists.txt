cb_test(test_work_slot SOURCES test_work_slot.c server.c LINK ctl_commands)
cb_test_mutants(test_work_slot)
