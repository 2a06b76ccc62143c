cb_library(nd_datadir SOURCES datadir.c LINK nd_store cb_sys cb_base)
