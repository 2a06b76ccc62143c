# Listening sockets that survive a restart.
cb_library(px_listen
  SOURCES proxy_listen.c
  LINK px_server cb_sys cb_base)
