cb_test(test_scheduler SOURCES test_scheduler.c LINK nd_scheduler cb_test_jsm)
