# The leader's part of schedules.
cb_library(nd_scheduler SOURCES scheduler.c wall_clocks.c LINK nd_jsm cb_calendar cb_base)
