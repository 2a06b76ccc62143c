cb_system_test(configuration short)
cb_system_test(installed short)
