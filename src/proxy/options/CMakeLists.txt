# The command line and the configuration file.
cb_library(px_options SOURCES proxy_namespace.c proxy_options.c LINK px_protocol cb_tls cb_sys cb_base)
