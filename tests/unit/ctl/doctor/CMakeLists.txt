cb_test(test_doctor SOURCES test_doctor.c LINK ctl_doctor)
