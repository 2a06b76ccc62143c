# The chaos rig: real daemons in network namespaces, faults from a seed, and what clients saw of them.
function(cb_chaos_tool name)
  cmake_parse_arguments(A "" "" "SOURCES;LINK" ${ARGN})
  add_executable(${name} ${A_SOURCES})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/chaos)
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/tests)
  target_link_libraries(${name} PRIVATE ${A_LINK} cb_warnings)
endfunction()

cb_chaos_tool(chaos_load
  SOURCES load_main.c load_conn.c load_send.c load_answer.c load_role.c load_drain.c
  LINK cb_test_history cb_base)
cb_chaos_tool(chaos_measure SOURCES measure.c LINK cb_test_history cb_base)

cb_chaos_tool(chaos_relay SOURCES relay.c LINK cb_base)

cb_chaos_tool(lossfs SOURCES lossfs.c LINK cb_base)
target_compile_definitions(lossfs PRIVATE _FILE_OFFSET_BITS=64)
target_link_libraries(lossfs PRIVATE PkgConfig::FUSE3)

add_library(chaos_tmpfile SHARED tmpfile.c)
set_target_properties(chaos_tmpfile PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/chaos)
target_compile_options(chaos_tmpfile PRIVATE -U_FORTIFY_SOURCE) # it would define open itself
target_link_libraries(chaos_tmpfile PRIVATE ${CMAKE_DL_LIBS} cb_warnings)

# The short form, about five minutes in all, of fixed seeds, so that a red build means the change; scripts/chaos takes
# fresh ones. It needs root, for the namespaces.
function(cb_chaos name timeout)
  add_test(NAME chaos_${name} COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --seed 7 ${ARGN}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --work ${CMAKE_BINARY_DIR}/chaos-runs)
  set_tests_properties(chaos_${name} PROPERTIES LABELS chaos TIMEOUT ${timeout} RUN_SERIAL ON SKIP_RETURN_CODE 77)
endfunction()

add_test(NAME chaos_lossfs COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_lossfs.py
  $<TARGET_FILE:lossfs> $<TARGET_FILE:chaos_tmpfile> $<TARGET_FILE:coolbeans-node>)
set_tests_properties(chaos_lossfs PROPERTIES LABELS chaos TIMEOUT 60 RUN_SERIAL ON SKIP_RETURN_CODE 77)
add_test(NAME chaos_relay COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_relay.py
  --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(chaos_relay PROPERTIES LABELS chaos TIMEOUT 60 RUN_SERIAL ON SKIP_RETURN_CODE 77)
add_test(NAME chaos_tool_fence COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_fence.py)
set_tests_properties(chaos_tool_fence PROPERTIES LABELS unit TIMEOUT 60)
add_test(NAME chaos_tool_stored COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_stored.py)
set_tests_properties(chaos_tool_stored PROPERTIES LABELS unit TIMEOUT 60)
add_test(NAME chaos_tool_health COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_health.py)
set_tests_properties(chaos_tool_health PROPERTIES LABELS unit TIMEOUT 60)
add_test(NAME chaos_tool_job_history COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_job_history.py)
set_tests_properties(chaos_tool_job_history PROPERTIES LABELS unit TIMEOUT 60)
# The faults matter here, and the load is most of the CPU time, so it is below the default.
cb_chaos(leader_kills 120 leader-kills --count 5 --rate 1200)
cb_chaos(planned_restarts 120 planned-restarts --count 4 --rate 1200)
cb_chaos(power_failures 120 power-failures --count 3 --rate 1200)
cb_chaos(proxies 120 mixed --faults proxy-kill,proxy-restart,proxy-delay --seconds 6 --rate 1200)
cb_chaos(proxy_fence 120 proxy-pauses --faults proxy-cut,proxy-pause,proxy-pause --count 3 --session-timeout 4 --rate 1200)
cb_chaos(client_libraries 120 client-libraries --count 1)
cb_chaos(mixed 180 mixed --seconds 25 --rate 1200)
cb_chaos(disks 120 disks --faults disk-full,kill --seconds 15 --rate 1200)
cb_chaos(clocks 120 clocks --seconds 15 --rate 600)
cb_chaos(stalls 120 stalls --count 1 --rate 600)

# With this seed, a backup, a compaction, a DNS outage, a kill and two stalled disks overlap.
cb_chaos(resources 180 resources --seconds 16 --seed 2095 --rate 600)
cb_chaos(stalls_long 900 stalls)
cb_chaos(small_disks_long 1800 small-disks)
cb_chaos(resources_long 900 resources)
set_tests_properties(chaos_clocks chaos_stalls_long chaos_small_disks_long chaos_resources_long PROPERTIES LABELS long)
cb_chaos(two_releases 1800 two-releases --rate 300)
set_tests_properties(chaos_two_releases PROPERTIES LABELS long FIXTURES_REQUIRED 2a020ae0)
cb_chaos(quiet 120 quiet --seconds 10)
