# Connects the engine to the upstream streams.
cb_library(px_cluster
  SOURCES proxy_cluster.c proxy_log.c
  LINK px_server px_identity px_process px_upstream px_engine cb_sys cb_base)
