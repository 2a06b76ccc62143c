# Configuration, reloads, restarts and the clients' TLS, with real daemons. tests/package has the same under systemd.
find_program(CB_SYSTEM_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)
foreach(name IN ITEMS reload restart client_tls)
  add_test(NAME ops_${name} COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --work ${CMAKE_BINARY_DIR}/e2e)
  set_tests_properties(ops_${name} PROPERTIES LABELS short TIMEOUT 180 RESOURCE_LOCK cluster
    ENVIRONMENT "${CB_TEST_ENVIRONMENT}")
endforeach()
