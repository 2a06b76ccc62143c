cb_test(test_founding SOURCES test_founding.c LINK nd_members cb_base)
cb_test(test_members SOURCES test_members.c ${CB_TESTS_DIR}/support/fake_peers_net.c
  LINK nd_members cb_test_store_mem)
# These stand in for a log.
target_link_options(test_members PRIVATE -Wl,--wrap=replica_add,--wrap=replica_agreement_with,--wrap=replica_members_index,--wrap=peers_get)
cb_test(test_members_list SOURCES test_members_list.c LINK nd_members cb_test_store_mem)
