cb_test(test_peers SOURCES test_peers.c ${CB_TESTS_DIR}/support/fake_peers_net.c LINK nd_peers)
target_link_options(test_peers PRIVATE -Wl,--wrap=core_state_came) # a fetch without a core
