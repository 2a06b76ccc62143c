# The certificates for the cluster and for clients.
cb_library(px_certs
  SOURCES proxy_tls.c
  LINK cb_tls cb_sys cb_base)
