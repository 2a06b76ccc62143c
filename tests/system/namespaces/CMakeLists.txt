cb_system_test(isolation short)
cb_system_test(listeners short)
cb_system_test(stored short)
cb_system_test(old_release e2e RELEASES 2f245bae)
