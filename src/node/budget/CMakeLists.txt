# Pure: sizes in, limits and decisions out.
cb_library(nd_budget SOURCES budget_disk.c budget_memory.c budget_pool.c LINK cb_base)
