cb_library(cb_http SOURCES http.c LINK cb_sys cb_base PRIVATE cb_acceptor PkgConfig::MICROHTTPD PkgConfig::UV)
