cb_system_test(bench e2e)
cb_system_test(passes e2e ALONE)
