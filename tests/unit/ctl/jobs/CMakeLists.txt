cb_test(test_ctl_text SOURCES test_ctl_text.c LINK ctl_jobs)
