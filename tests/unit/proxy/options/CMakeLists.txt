cb_test(test_proxy_options SOURCES test_proxy_options.c LINK px_options)
