cb_system_test(bad_days short)
cb_system_test(listeners short)
cb_system_test(reload e2e)
cb_system_test(default_listener e2e)
