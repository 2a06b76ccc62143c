# Draining at a stop, and the handover at a restart.
cb_library(px_leave
  SOURCES proxy_leave.c
  LINK px_listen px_server px_engine cb_sys cb_base)
