cb_system_test(three_hosts e2e)
