cb_library(cb_http SOURCES http.c LINK cb_sys cb_base PRIVATE PkgConfig::MICROHTTPD PkgConfig::UV)
