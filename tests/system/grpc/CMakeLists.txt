cb_system_test(stock_client e2e)
