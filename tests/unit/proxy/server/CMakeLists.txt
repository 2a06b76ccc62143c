cb_test(test_server SOURCES test_server.c LINK px_server PRIVATE PkgConfig::UV)
cb_test(test_server_ring SOURCES test_server_ring.c LINK px_server)
