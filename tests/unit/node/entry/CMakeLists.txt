cb_test(test_entry SOURCES test_entry.c LINK nd_entry)
cb_test(test_levels SOURCES test_levels.c LINK nd_entry cb_test_jsm nd_jsm cb_base)
