# What operators see of a running cluster, and the commands by which they keep it running.
function(cb_metrics_test name label)
  add_test(NAME metrics_${name} COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --work ${CMAKE_BINARY_DIR}/e2e)
  set_tests_properties(metrics_${name} PROPERTIES LABELS ${label} TIMEOUT 180 RESOURCE_LOCK cluster
    SKIP_RETURN_CODE 77 ENVIRONMENT "${CB_TEST_ENVIRONMENT}")
endfunction()

cb_metrics_test(doctor e2e)
cb_metrics_test(hosts e2e)
cb_metrics_test(scrape e2e)
cb_metrics_test(many_tubes long)
