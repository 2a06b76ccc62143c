cb_system_test(stored e2e)
cb_system_test(mixed_start e2e RELEASES 29a3497)
cb_system_test(from_0_1 e2e SCRIPT upgrade.py ALONE RELEASES 29a3497)
cb_system_test(from_0_2 e2e SCRIPT upgrade.py ALONE RELEASES 4865a57 ARGS --release 4865a57)
