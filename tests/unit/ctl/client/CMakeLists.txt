cb_test(test_ctl_policy_text SOURCES test_ctl_policy_text.c LINK ctl_client)
