# The command line and the configuration file.
cb_library(px_options SOURCES proxy_options.c LINK cb_tls cb_sys cb_base)
