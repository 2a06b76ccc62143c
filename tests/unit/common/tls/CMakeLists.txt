add_library(cb_tls_kit STATIC tls_kit.c)
target_include_directories(cb_tls_kit PRIVATE ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(cb_tls_kit PUBLIC cb_tls PRIVATE cb_warnings)

cb_test(test_tls SOURCES test_tls.c LINK cb_tls_kit)
cb_test(test_tls_stream SOURCES test_tls_stream.c LINK cb_tls_kit)
cb_test(test_tls_revocation SOURCES test_tls_revocation.c LINK cb_tls_kit PkgConfig::OPENSSL)
target_compile_definitions(test_tls_revocation PRIVATE STORED_LIST="${CMAKE_CURRENT_SOURCE_DIR}/stored_list.pem")
