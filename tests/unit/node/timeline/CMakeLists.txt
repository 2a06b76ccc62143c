cb_test(test_timeline SOURCES test_timeline.c LINK nd_timeline)
