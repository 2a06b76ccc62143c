cb_test(test_peers SOURCES test_peers.c ${CB_TESTS_DIR}/support/fake_peers_net.c LINK nd_peers)
