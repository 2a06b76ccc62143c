cb_test(test_ctl_status SOURCES test_ctl_status.c LINK ctl_commands)
cb_test(test_doctor SOURCES test_doctor.c LINK ctl_commands)
