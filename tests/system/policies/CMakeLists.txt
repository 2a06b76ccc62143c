cb_system_test(commands short)
cb_system_test(clients e2e)
cb_system_test(resends long SCRIPT clients.py TIMEOUT 600 ARGS resent_puts --kills 50)
cb_system_test(scale long ALONE TIMEOUT 900)
