cb_system_test(single e2e)
cb_system_test(grow e2e ARGS without_tls)
cb_system_test(grow_tls long SCRIPT grow.py ARGS with_tls)
cb_system_test(member e2e)
