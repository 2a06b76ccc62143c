cb_library(nd_datadir SOURCES datadir.c replaced.c LINK nd_store cb_sys cb_base)
