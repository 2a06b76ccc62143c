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

if(FUSE3_FOUND)
  cb_chaos_tool(lossfs SOURCES lossfs.c LINK cb_base)
  target_compile_definitions(lossfs PRIVATE _FILE_OFFSET_BITS=64)
  target_link_libraries(lossfs PRIVATE PkgConfig::FUSE3)
endif()

add_library(chaos_tmpfile SHARED tmpfile.c)
set_target_properties(chaos_tmpfile PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/chaos)
target_compile_options(chaos_tmpfile PRIVATE -U_FORTIFY_SOURCE) # it would define open itself
target_link_libraries(chaos_tmpfile PRIVATE ${CMAKE_DL_LIBS} cb_warnings)

# Each run has a fixed seed, so that a failure comes from the change; scripts/hunt takes fresh ones. It needs root.
function(cb_chaos name label timeout)
  cb_add_test(chaos_${name} ${label} ${timeout} ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --seed 7 ${ARGN}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --work ${CMAKE_BINARY_DIR}/chaos-runs)
  set_tests_properties(chaos_${name} PROPERTIES RUN_SERIAL ON)
endfunction()

cb_add_test(chaos_lossfs chaos 60 ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_lossfs.py
  ${CMAKE_BINARY_DIR}/chaos/lossfs $<TARGET_FILE:chaos_tmpfile>)
cb_add_test(chaos_relay chaos 60 ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_relay.py
  --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(chaos_lossfs chaos_relay PROPERTIES RUN_SERIAL ON)
foreach(tool fence stored health job_history)
  cb_add_test(chaos_tool_${tool} unit 60 ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_${tool}.py)
endforeach()

# The faults matter here, and the load is most of the CPU time, so it is below the default.
cb_chaos(power_failures chaos 120 power-failures --count 3 --rate 1200)
cb_chaos(proxies chaos 120 mixed --faults proxy-kill,proxy-restart,proxy-delay --seconds 6 --rate 1200)
cb_chaos(mixed chaos 180 mixed --seconds 25 --rate 1200)

cb_chaos(leader_kills long 120 leader-kills --count 5 --rate 1200)
cb_chaos(planned_restarts long 120 planned-restarts --count 4 --rate 1200)
cb_chaos(client_libraries long 120 client-libraries --count 1)
cb_chaos(proxy_fence long 120
  proxy-pauses --faults proxy-cut,proxy-pause,proxy-pause --count 3 --session-timeout 4 --rate 1200)
cb_chaos(disks long 120 disks --faults disk-full,kill --seconds 15 --rate 1200)
cb_chaos(clocks long 120 clocks --seconds 15 --rate 600)
cb_chaos(quiet long 120 quiet --seconds 10)
# With this seed, a backup, a compaction, a DNS outage, a kill and two stalled disks overlap.
cb_chaos(resources long 180 resources --seconds 16 --seed 2095 --rate 600)
cb_chaos(stalls_long long 900 stalls)
cb_chaos(small_disks_long long 1800 small-disks)
cb_chaos(resources_long long 900 resources)
cb_chaos(two_releases long 1800 two-releases --rate 300)
set_tests_properties(chaos_two_releases PROPERTIES FIXTURES_REQUIRED ${CB_LAST_RELEASE})

# These have no goal for a latency or a fence, so other tests may run beside them. The full rate needs more than a core.
set_tests_properties(chaos_client_libraries chaos_disks chaos_clocks chaos_resources chaos_two_releases
  PROPERTIES RUN_SERIAL OFF PROCESSORS 2)
set_tests_properties(chaos_stalls_long chaos_small_disks_long chaos_resources_long PROPERTIES RUN_SERIAL OFF PROCESSORS 3)
