cb_test(test_datadir SOURCES test_datadir.c LINK nd_datadir)
