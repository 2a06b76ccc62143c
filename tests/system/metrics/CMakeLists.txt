cb_system_test(scrape e2e)
cb_system_test(many_tubes long)
