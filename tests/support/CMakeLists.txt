# What several tests link.
add_library(cb_test_jsm_check STATIC jsm_check.c jsm_check_features.c)
target_include_directories(cb_test_jsm_check PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(cb_test_jsm_check PUBLIC nd_jsm cb_base PRIVATE cb_warnings)

add_library(cb_test_jsm STATIC jsm_store.c jsm_script.c jsm_script_read.c)
target_include_directories(cb_test_jsm PUBLIC ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(cb_test_jsm PUBLIC cb_test_jsm_check nd_jsm cb_base PRIVATE PkgConfig::CMOCKA cb_warnings)

add_library(cb_test_store_mem STATIC store_mem.c store_mem_table.c)
target_include_directories(cb_test_store_mem
  PUBLIC ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(cb_test_store_mem PUBLIC nd_store cb_base PRIVATE cb_warnings)

add_library(cb_test_jsm_driver STATIC jsm_driver.c)
target_include_directories(cb_test_jsm_driver PUBLIC ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(cb_test_jsm_driver PUBLIC nd_jsm cb_base PRIVATE cb_warnings)
