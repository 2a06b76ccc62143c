cb_system_test(released e2e)
