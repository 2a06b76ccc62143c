cb_test(test_history_store SOURCES test_history_store.c store_rig.c LINK nd_history PkgConfig::SQLITE)
target_compile_definitions(test_history_store PRIVATE STORED="${CMAKE_CURRENT_SOURCE_DIR}/stored")
cb_test(test_history_size SOURCES test_history_size.c store_rig.c LINK nd_history PkgConfig::SQLITE)
cb_test(test_merged_history SOURCES test_merged_history.c history_rig.c LINK nd_history ctl_jobs)
