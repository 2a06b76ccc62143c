# Disks that fill or stall, and memory that runs out.
add_library(slow_disk MODULE slow_disk.c)
set_target_properties(slow_disk PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
target_link_libraries(slow_disk PRIVATE ${CMAKE_DL_LIBS} cb_warnings)

cb_system_test(stalls e2e)
cb_system_test(capacity e2e)
cb_system_test(limits short)
cb_system_test(bodies short ARGS reserved_and_peeked)
cb_system_test(bodies_kills e2e SCRIPT bodies.py ARGS leader_killed all_killed state_fetched)
cb_system_test(full_disk e2e)
cb_system_test(full_disk_cow e2e)
cb_system_test(scrub e2e)
cb_system_test(figures long TIMEOUT 1800)
