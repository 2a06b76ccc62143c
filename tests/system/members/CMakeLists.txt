cb_system_test(members e2e)
cb_system_test(first_start short)
cb_system_test(copies e2e)
cb_system_test(snapshots long)
