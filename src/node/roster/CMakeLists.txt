cb_library(nd_roster SOURCES roster.c LINK cb_sys cb_base)
