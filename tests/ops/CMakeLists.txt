# Configuration, reloads, restarts and the clients' TLS, with real daemons. tests/package has the same under systemd.
find_program(CB_SYSTEM_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)

function(cb_ops name label script)
  add_test(NAME ops_${name} COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/${script}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --work ${CMAKE_BINARY_DIR}/e2e ${ARGN})
  set_tests_properties(ops_${name} PROPERTIES LABELS ${label} TIMEOUT 180 RESOURCE_LOCK cluster
    ENVIRONMENT "${CB_TEST_ENVIRONMENT}")
endfunction()

cb_ops(reload e2e reload.py)
cb_ops(restart short restart.py)
cb_ops(client_tls short client_tls.py)
cb_ops(restart_long long restart.py --long --idle 10000 --restarts 50)
