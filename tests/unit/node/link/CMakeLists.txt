cb_test(test_link_frame SOURCES test_link_frame.c LINK nd_link_frame cb_base)
cb_test(test_link SOURCES test_link.c link_rig.c LINK nd_link cb_sys cb_base PRIVATE PkgConfig::UV)
cb_test(test_link_strangers SOURCES test_link_strangers.c link_rig.c LINK nd_link cb_sys cb_base
  PRIVATE PkgConfig::UV)
cb_test(test_link_tls SOURCES test_link_tls.c link_rig.c LINK nd_link cb_tls_kit PRIVATE PkgConfig::UV)
