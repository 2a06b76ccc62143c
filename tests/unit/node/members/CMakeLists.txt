cb_test(test_founding SOURCES test_founding.c LINK nd_members cb_base)
cb_test(test_members SOURCES test_members.c ${CB_TESTS_DIR}/support/fake_peers_net.c
  LINK nd_members cb_test_store_mem)
target_link_options(test_members PRIVATE -Wl,--wrap=replica_add,--wrap=peers_get) # an addition without a log
cb_test(test_members_list SOURCES test_members_list.c LINK nd_members cb_test_store_mem)
