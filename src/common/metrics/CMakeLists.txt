cb_library(cb_metrics SOURCES metrics.c LINK cb_base)
