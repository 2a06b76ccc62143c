cb_library(nd_options SOURCES node_listen.c node_options.c LINK nd_roster cb_tls cb_sys cb_base)
