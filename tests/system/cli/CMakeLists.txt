cb_system_test(selection long TIMEOUT 600)
cb_system_test(usage e2e)
cb_system_test(version e2e)
