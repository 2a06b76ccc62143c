cb_test(test_budget SOURCES test_budget.c LINK nd_budget)
cb_test(test_budget_pool SOURCES test_budget_pool.c LINK nd_budget)
