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

# It needs root. The seed is fixed, so that a failure comes from the change. Only the hunt's runs take a fresh one.
function(cb_chaos name label timeout)
  if(NOT name MATCHES "_long$")
    set(seed --seed 7)
  endif()
  cb_add_test(chaos_${name} ${label} ${timeout} ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/run.py ${seed} ${ARGN}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --work ${CMAKE_BINARY_DIR}/chaos-runs)
endfunction()

# cb_chaos_mutant(NAME ARGUMENT...): that run must find mutants/NAME.patch.
function(cb_chaos_mutant name)
  cb_add_test(chaos_mutant_${name} long 600 ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py ${CMAKE_BINARY_DIR} ${name} ${ARGN})
endfunction()

cb_add_test(chaos_lossfs chaos 60 ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_lossfs.py
  ${CMAKE_BINARY_DIR}/chaos/lossfs)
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

# With those, these have every kind of fault and every checker.
cb_chaos(leader_kills long 180 leader-kills --count 3 --rate 600)
cb_chaos(planned_restarts long 180 planned-restarts --count 3 --rate 600)
cb_chaos(leader_pauses long 180 leader-pauses --count 1 --rate 600)
cb_chaos(leader_partitions long 180 leader-partitions --count 2 --rate 600)
cb_chaos(client_libraries long 180 client-libraries --count 1 --rate 600)
cb_chaos(same_view long 180 same-view --count 2 --rate 600)
cb_chaos(proxy_fence long 180
  proxy-pauses --faults proxy-cut,proxy-pause,proxy-pause --count 3 --session-timeout 4 --rate 1200)
cb_chaos(delays long 180 delays --faults delay,loss,slow,kill-all --count 4 --rate 600)
cb_chaos(splits long 180 splits --count 1 --rate 600)
cb_chaos(resets long 180 resets --count 3 --rate 600)
cb_chaos(clocks long 180 clocks --seconds 15 --rate 600)
cb_chaos(clock_leads long 180 clock-leads --count 2 --rate 600)
cb_chaos(quiet long 180 quiet --seconds 10)
cb_chaos(disks long 180 disks --faults disk-full,kill --seconds 15 --rate 1200)
cb_chaos(io_errors long 180 delays --faults io-error --count 2 --rate 600)
cb_chaos(full_disks long 180 full-disks --count 1 --rate 600)
# With this seed, a backup, a compaction, a DNS outage, a kill and two stalled disks overlap.
cb_chaos(resources long 180 resources --seconds 16 --seed 2095 --rate 600)
# These stop once each of their faults has run.
foreach(experiment stalls small-disks damage damage-running)
  string(REPLACE - _ name ${experiment})
  cb_chaos(${name} long 600 ${experiment} --seconds 1 --rate 600)
endforeach()
cb_chaos(two_releases long 600 two-releases --seconds 60 --rate 300)

cb_chaos_mutant(abandoned-job-deleted proxy-kills --count 2 --rate 600)
cb_chaos_mutant(dedup-off resets --count 3 --rate 600)
cb_chaos_mutant(deleted-job-returns leader-kills --count 1 --rate 600)

cb_chaos(stalls_long long 900 stalls)
cb_chaos(small_disks_long long 1800 small-disks)
cb_chaos(resources_long long 900 resources)
cb_chaos(two_releases_long long 1800 two-releases --rate 300)
set_tests_properties(chaos_two_releases chaos_two_releases_long PROPERTIES FIXTURES_REQUIRED ${CB_LAST_RELEASE})

# The others mostly wait.
set_tests_properties(chaos_disks chaos_small_disks chaos_two_releases chaos_stalls_long chaos_small_disks_long
  chaos_resources_long chaos_two_releases_long PROPERTIES PROCESSORS 2)
set_tests_properties(chaos_small_disks chaos_two_releases PROPERTIES COST 100) # a slow test must not start last

# These judge times, or allow no election, so no other test may run beside them.
set_tests_properties(chaos_power_failures chaos_proxies chaos_mixed chaos_proxy_fence chaos_quiet PROPERTIES RUN_SERIAL ON)
