cb_system_test(outage e2e)
