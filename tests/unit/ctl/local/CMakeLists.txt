cb_test(test_ctl_cluster SOURCES test_ctl_cluster.c LINK ctl_local)
