cb_test(test_ctl_body SOURCES test_ctl_body.c LINK ctl_jobs)
cb_test(test_ctl_filter SOURCES test_ctl_filter.c LINK ctl_jobs)
cb_test(test_ctl_payload SOURCES test_ctl_payload.c LINK ctl_jobs)
cb_test(test_history_merge SOURCES test_history_merge.c LINK ctl_jobs)
