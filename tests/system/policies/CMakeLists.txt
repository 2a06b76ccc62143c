cb_system_test(commands short)
