cb_test(test_history_store SOURCES test_history_store.c LINK nd_history)
target_compile_definitions(test_history_store PRIVATE STORED="${CMAKE_CURRENT_SOURCE_DIR}/stored")
