# What a proxy tells of itself: to Prometheus and probes over HTTP, and to its leader for `coolbeans doctor`.
cb_library(px_metrics SOURCES metrics_proxy.c monitor.c
  LINK px_engine px_server cb_http cb_metrics cb_tls cb_wire cb_base
  PRIVATE PkgConfig::UV)
target_compile_definitions(px_metrics PRIVATE CB_VERSION="${PROJECT_VERSION}")
