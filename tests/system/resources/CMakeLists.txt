# Disks that fill or stall, and memory that runs out.
add_library(slow_disk MODULE slow_disk.c)
set_target_properties(slow_disk PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
target_link_libraries(slow_disk PRIVATE ${CMAKE_DL_LIBS} cb_warnings)

cb_system_test(stalls e2e)
cb_system_test(capacity e2e)
cb_system_test(figures long)
set_tests_properties(resources_figures PROPERTIES TIMEOUT 1800)
