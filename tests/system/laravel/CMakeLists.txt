cb_system_test(dispatch e2e)
cb_system_test(errors e2e)
cb_system_test(failures e2e)
cb_system_test(composer long)
