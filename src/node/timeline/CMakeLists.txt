# Pure.
cb_library(nd_timeline SOURCES timeline.c claim.c LINK cb_base)
