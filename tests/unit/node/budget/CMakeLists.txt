cb_test(test_budget SOURCES test_budget.c LINK nd_budget)
