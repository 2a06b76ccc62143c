# Pure: sizes in, limits and decisions out.
cb_library(nd_budget SOURCES budget_disk.c budget_memory.c LINK cb_base)
