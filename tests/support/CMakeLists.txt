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

# Optimizing the daemons as a whole would take a sixth of the quick tests' build, and repeat after every edit. So the
# short tests run programs that are linked from the same libraries without it. The tool must be in the same folder.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(bin ${CMAKE_BINARY_DIR}/short-bin)
  foreach(program IN ITEMS coolbeans coolbeans-node coolbeans-proxy)
    get_target_property(libraries ${program} LINK_LIBRARIES)
    get_target_property(folder ${program} SOURCE_DIR)
    cb_program(short-${program} SOURCES ${folder}/main.c LINK ${libraries})
    set_target_properties(short-${program} PROPERTIES OUTPUT_NAME ${program} RUNTIME_OUTPUT_DIRECTORY ${bin})
  endforeach()
  set(CB_SHORT_BIN ${bin} PARENT_SCOPE)
endif()
