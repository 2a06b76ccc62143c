# The event loop, its timers and its signals.
cb_library(px_loop
  SOURCES proxy_loop.c
  LINK cb_sys cb_base
  PRIVATE PkgConfig::UV)
