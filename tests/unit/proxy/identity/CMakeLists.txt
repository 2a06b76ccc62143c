cb_test(test_proxy_state SOURCES test_proxy_state.c LINK px_identity)
cb_test(test_proxy_identity SOURCES test_proxy_identity.c LINK px_identity PRIVATE PkgConfig::UV)
