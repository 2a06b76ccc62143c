cb_system_test(doctor e2e)
cb_system_test(hosts e2e)
cb_system_test(status e2e)
cb_system_test(mock_nodes short)
