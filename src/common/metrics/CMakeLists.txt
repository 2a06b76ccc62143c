cb_library(cb_metrics SOURCES metrics.c process.c LINK cb_base)
