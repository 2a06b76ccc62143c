cb_test(test_loop SOURCES test_loop.c LINK nd_loop PRIVATE PkgConfig::UV)
