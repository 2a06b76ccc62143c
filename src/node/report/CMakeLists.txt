cb_library(nd_report SOURCES report.c report_counters.c report_http.c report_metrics.c report_proxies.c
  LINK nd_history nd_members nd_metrics nd_upkeep nd_datadir nd_core cb_http cb_metrics cb_rpc cb_tls cb_wire cb_base
  PRIVATE PkgConfig::JANSSON)
