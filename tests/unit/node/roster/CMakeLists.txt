cb_test(test_roster SOURCES test_roster.c LINK nd_roster)
