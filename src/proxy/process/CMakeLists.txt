# The process: its user, its readiness and its statistics.
cb_library(px_process
  SOURCES proxy_facts.c proxy_start.c
  LINK px_protocol cb_sys cb_base)
