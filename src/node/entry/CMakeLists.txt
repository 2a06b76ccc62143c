# The bytes of log entries; of the machine only its types (jsm.h).
cb_library(nd_entry
  SOURCES entry_builder.c entry_decoder.c
  LINK cb_base)
