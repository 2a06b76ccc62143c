# Files that cannot be read or written, and kills between file calls.
add_library(file_faults MODULE file_faults.c)
set_target_properties(file_faults PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
target_link_libraries(file_faults PRIVATE ${CMAKE_DL_LIBS} cb_warnings)

cb_system_test(unreadable e2e)
cb_system_test(sweep long TIMEOUT 1800 ARGS --without=recover --without=salvage)
cb_system_test(sweep_recovery long SCRIPT sweep.py TIMEOUT 1800 ARGS recover salvage)
set_tests_properties(files_sweep files_sweep_recovery PROPERTIES COST 100) # a slow test must not start last
