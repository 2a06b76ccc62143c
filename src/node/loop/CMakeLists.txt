cb_library(nd_loop SOURCES loop.c LINK cb_sys cb_base PRIVATE PkgConfig::UV)
