cb_system_test(three_hosts e2e)
cb_system_test(again e2e)
