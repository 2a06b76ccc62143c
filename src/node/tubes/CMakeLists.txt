# A tube's row, from which the listings and the metrics are made.
cb_library(nd_tubes SOURCES tube_row.c LINK nd_jsm cb_base)
