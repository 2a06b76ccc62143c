cb_system_test(dispatch e2e)
cb_system_test(errors e2e each_attempt_has_its_text a_worker_needs_no_put beanstalkd_gets_none)
cb_system_test(old_release long SCRIPT errors.py RELEASES 2a020ae0 ARGS older_proxies_get_none)
cb_system_test(failures e2e)
