cb_test(test_bundle SOURCES test_bundle.c LINK ctl_pki)
