# A library, since all programs here need the same loop, server and client.
add_library(cb_rpc_fixture STATIC rpc_fixture.c rpc_sockets.c)
target_include_directories(cb_rpc_fixture PRIVATE ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(cb_rpc_fixture PUBLIC cb_rpc cb_tls_kit PkgConfig::UV PRIVATE PkgConfig::CMOCKA cb_warnings)

foreach(name unary stream shutdown death health slow tls threads pump cork)
  cb_test(test_rpc_${name} SOURCES test_rpc_${name}.c LINK cb_rpc_fixture cb_rpc PRIVATE cb_grpc)
  # The library has its own threads without instrumentation; every suppression has its reason.
  set_tests_properties(test_rpc_${name} PROPERTIES
    ENVIRONMENT "${CB_TEST_ENVIRONMENT}")
endforeach()

cb_test(test_rpc_tcp SOURCES test_rpc_tcp.c LINK cb_rpc)
target_link_options(test_rpc_tcp PRIVATE -Wl,--wrap=getsockopt)

# What holds for calls, streams and their end holds through the gate as well.
foreach(name unary stream shutdown threads)
  add_test(NAME test_rpc_${name}_tls COMMAND test_rpc_${name})
  set_tests_properties(test_rpc_${name}_tls PROPERTIES LABELS unit TIMEOUT 120
    ENVIRONMENT "WITH_TLS=1;${CB_TEST_ENVIRONMENT}")
endforeach()

# Against a foreign implementation of gRPC: Debian's Python, not whichever comes first in PATH.
cb_program(rpc_health_server SOURCES rpc_health_server.c LINK cb_rpc PRIVATE PkgConfig::UV)
set_target_properties(rpc_health_server PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_test(NAME test_rpc_python COMMAND ${CB_PYTHON}
  ${CMAKE_CURRENT_SOURCE_DIR}/test_rpc_python.py $<TARGET_FILE:rpc_health_server>)
set_tests_properties(test_rpc_python PROPERTIES LABELS unit TIMEOUT 60 SKIP_RETURN_CODE 77
  ENVIRONMENT "${CB_TEST_ENVIRONMENT}")
