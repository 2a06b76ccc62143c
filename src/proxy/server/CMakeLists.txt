# The clients' sockets.
cb_library(px_server
  SOURCES server.c server_conn.c server_handover.c server_reload.c server_ring.c
          server_socket.c server_tls.c
  LINK px_engine cb_tls cb_sys cb_base
  PRIVATE PkgConfig::UV PkgConfig::URING)
