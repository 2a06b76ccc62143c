cb_library(px_proxy
  SOURCES proxy.c proxy_identity.c proxy_leave.c proxy_listen.c proxy_log.c proxy_options.c
          proxy_start.c proxy_state.c proxy_tls.c
  LINK px_metrics px_server px_migrate px_upstream px_engine cb_rpc cb_wire cb_tls cb_sys cb_base
  PRIVATE PkgConfig::UV)

cb_program(coolbeans-proxy SOURCES main.c LINK px_proxy)
target_compile_definitions(coolbeans-proxy PRIVATE CB_VERSION="${PROJECT_VERSION}")
set_target_properties(coolbeans-proxy PROPERTIES CB_WHOLE_PROGRAM ON)
