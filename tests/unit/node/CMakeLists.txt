cb_test(test_node_space SOURCES test_node_space.c LINK nd_node nd_store PRIVATE PkgConfig::UV)
cb_test(test_node_status SOURCES test_node_status.c LINK nd_node PRIVATE PkgConfig::UV)
