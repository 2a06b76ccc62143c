cb_test(test_history_store SOURCES test_history_store.c LINK nd_history PkgConfig::SQLITE)
target_compile_definitions(test_history_store PRIVATE STORED="${CMAKE_CURRENT_SOURCE_DIR}/stored")
cb_test(test_merged_history SOURCES test_merged_history.c history_rig.c LINK nd_history ctl_jobs)
cb_test_mutants(test_merged_history)
