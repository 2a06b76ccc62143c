cb_test(test_ctl_cluster SOURCES test_ctl_cluster.c LINK ctl_admin cb_base)
cb_test(test_ctl_status SOURCES test_ctl_status.c LINK ctl_admin cb_base)
