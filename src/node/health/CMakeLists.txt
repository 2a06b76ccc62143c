# Pure. It uses only the types of replica.h.
cb_library(nd_health SOURCES reach.c table.c verdict.c LINK cb_wire cb_base)
cb_library(nd_handover SOURCES handover.c LINK nd_health nd_replica cb_sys cb_base)
