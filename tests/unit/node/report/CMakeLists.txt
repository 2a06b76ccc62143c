cb_test(test_report SOURCES test_report.c LINK nd_report)
