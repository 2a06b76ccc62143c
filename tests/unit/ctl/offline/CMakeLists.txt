cb_test(test_offline SOURCES test_offline.c LINK ctl_offline)
