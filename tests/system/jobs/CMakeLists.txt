cb_system_test(races short)
cb_system_test(commands short)
cb_system_test(page e2e)
cb_system_test(scale long TIMEOUT 400)
