cb_library(px_proxy
  SOURCES proxy.c
  LINK px_certs px_cluster px_identity px_leave px_listen px_loop px_options px_process
       px_metrics px_server px_migrate px_upstream px_engine cb_rpc cb_wire cb_tls cb_sys cb_base
  PRIVATE PkgConfig::UV)

cb_program(coolbeans-proxy SOURCES main.c LINK px_proxy cb_version)
set_target_properties(coolbeans-proxy PROPERTIES CB_WHOLE_PROGRAM ON)
