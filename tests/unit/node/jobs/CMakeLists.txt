cb_test(test_jobs_page SOURCES test_jobs_page.c LINK nd_jobs ctl_jobs cb_test_jsm)
cb_test(test_jobs_audit SOURCES test_jobs_audit.c LINK nd_jobs cb_test_jsm)
cb_test(test_jobs_hosts SOURCES test_jobs_hosts.c LINK nd_jobs cb_test_jsm_driver)
