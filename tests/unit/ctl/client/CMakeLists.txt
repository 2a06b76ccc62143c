cb_test(test_ctl_policy_advice SOURCES test_ctl_policy_advice.c LINK ctl_client)
cb_test(test_ctl_policy_text SOURCES test_ctl_policy_text.c LINK ctl_client)
cb_test(test_ctl_route SOURCES test_ctl_route.c LINK ctl_client)
cb_test(test_ctl_dial SOURCES test_ctl_dial.c LINK ctl_client)
