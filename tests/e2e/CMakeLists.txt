# End-to-end tests: real daemons, drivers in python3 with its standard library (and grpcio in lib/rpc.py).
#
# Labels: unit   the drivers' own tools
#         short  about 20 s at most; runs with the sanitizers too
#         e2e    release build, in CI: they hold times
#         long   release build, scripts/test --all
# Debian's python3 first: one from elsewhere does not see Debian's grpcio.
find_program(CB_SYSTEM_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(CB_SYSTEM_PYTHON3 python3 REQUIRED)

function(cb_e2e_tool name)
  add_test(NAME e2e_tool_${name} COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/test_${name}.py)
  set_tests_properties(e2e_tool_${name} PROPERTIES LABELS unit TIMEOUT 60)
endfunction()

# cb_e2e(NAME LABEL TIMEOUT SCRIPT ARGUMENTS...): one cluster after another, and one test at a time.
function(cb_e2e name label timeout script)
  add_test(NAME e2e_${name} COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/${script}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --work ${CMAKE_BINARY_DIR}/e2e ${ARGN})
  set_tests_properties(e2e_${name} PROPERTIES LABELS ${label} TIMEOUT ${timeout} RESOURCE_LOCK cluster
    ENVIRONMENT "${CB_TEST_ENVIRONMENT}")
endfunction()

cb_e2e_tool(checker)
cb_e2e_tool(client)

cb_e2e(smoke short 120 smoke.py)
cb_e2e(tool short 60 tool.py)
cb_e2e(bad_days short 180 bad_days.py)
cb_e2e(first_start short 120 first_start.py)
cb_e2e(listeners short 120 listeners.py)
cb_e2e(process short 120 process.py)
cb_e2e(limits short 120 limits.py)
cb_e2e(bodies short 180 bodies.py reserved_and_peeked)
cb_e2e(bodies_kills e2e 240 bodies.py leader_killed all_killed state_fetched)
cb_e2e(members e2e 240 members.py)
cb_e2e(clients short 120 clients.py)
cb_e2e(restart_proxy short 180 restart_proxy.py)
cb_e2e(state_survives short 240 state.py)
cb_e2e(passes e2e 120 ../bench/passes.py)
cb_e2e(stored e2e 120 stored.py)
# Its build takes a minute, once.
add_test(NAME e2e_first_release COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/first_release.py
  --into ${CMAKE_BINARY_DIR}/first-release)
set_tests_properties(e2e_first_release PROPERTIES LABELS e2e TIMEOUT 900 FIXTURES_SETUP first_release)
cb_e2e(upgrade e2e 240 upgrade.py)
cb_e2e(mixed_start e2e 240 mixed_start.py)
# A shallow clone has no first release to build.
set_tests_properties(e2e_first_release e2e_upgrade e2e_mixed_start PROPERTIES SKIP_RETURN_CODE 77)
set_tests_properties(e2e_upgrade e2e_mixed_start PROPERTIES FIXTURES_REQUIRED first_release)
add_test(NAME e2e_upgrade_second_build COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/first_release.py
  --into ${CMAKE_BINARY_DIR}/second-release --commit 4865a57)
set_tests_properties(e2e_upgrade_second_build PROPERTIES LABELS e2e TIMEOUT 900 SKIP_RETURN_CODE 77
  FIXTURES_SETUP second_release)
cb_e2e(upgrade_second e2e 240 upgrade.py --release 4865a57)
set_tests_properties(e2e_upgrade_second PROPERTIES SKIP_RETURN_CODE 77 FIXTURES_REQUIRED second_release)
cb_e2e(full_disk e2e 180 full_disk.py)
cb_e2e(full_disk_cow e2e 180 full_disk_cow.py)
cb_e2e(scrub e2e 180 scrub.py)
set_tests_properties(e2e_full_disk e2e_full_disk_cow e2e_scrub PROPERTIES SKIP_RETURN_CODE 77)
cb_e2e(selfcheck e2e 180 selfcheck.py)
cb_e2e(far_behind e2e 300 far_behind.py)
cb_e2e(kill_leader e2e 240 kill.py kill_leader --kills 3)
cb_e2e(kill_all e2e 240 kill.py kill_all --kills 2)
cb_e2e(kill_proxy e2e 240 kill.py kill_proxy --kills 3)
cb_e2e(pause_leader e2e 240 kill.py pause_leader --kills 3)
cb_e2e(kill_leader_long long 3000 kill.py kill_leader --kills 50)
cb_e2e(kill_all_long long 3000 kill.py kill_all --kills 20)
cb_e2e(kill_proxy_long long 3000 kill.py kill_proxy --kills 50)
cb_e2e(pause_leader_long long 3000 kill.py pause_leader --kills 50)
cb_e2e(quiet e2e 120 quiet.py)
cb_e2e(prompt e2e 120 prompt.py)
