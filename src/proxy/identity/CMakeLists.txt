# The name of this proxy, and the nodes that it remembers.
cb_library(px_identity
  SOURCES proxy_identity.c proxy_state.c
  LINK cb_wire cb_sys cb_base
  PRIVATE PkgConfig::UV)
