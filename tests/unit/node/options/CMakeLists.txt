cb_test(test_node_listen SOURCES test_node_listen.c LINK nd_options)
cb_test(test_node_options SOURCES test_node_options.c LINK nd_options)
