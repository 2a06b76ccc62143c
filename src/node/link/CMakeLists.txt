# Frames are pure, and tested and fuzzed by themselves.
cb_library(nd_link_frame SOURCES link_frame.c link_hello.c LINK cb_base)
cb_library(nd_link
  SOURCES link.c link_in.c link_listen.c link_out.c link_stream.c
  LINK nd_link_frame cb_base cb_sys cb_tls
  PRIVATE cb_acceptor PkgConfig::UV)
