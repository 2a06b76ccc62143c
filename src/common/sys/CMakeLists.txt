# The operating system's side of every program: clocks, log lines, addresses, options.
cb_library(cb_sys
  SOURCES cb_addr.c cb_advice.c cb_clock.c cb_config.c cb_config_text.c cb_dial.c cb_errno.c cb_feed.c cb_file.c cb_listen.c
          cb_listen_default.c cb_log.c
          cb_manual.c cb_options.c cb_parcel.c cb_pending.c cb_random.c cb_recovery.c cb_resolve.c cb_service.c cb_sync.c cb_tcp.c cb_trace.c
  LINK cb_base
  PRIVATE Threads::Threads)
# Separate, so that cb_sys does not need libuv.
cb_library(cb_acceptor SOURCES cb_acceptor.c LINK cb_sys cb_base PRIVATE PkgConfig::UV)
