foreach(test test_sim_oracle test_sim_oracle_clean)
  cb_test(${test}
    SOURCES ${test}.c oracle_fixture.c
    LINK cb_test_sim_oracle cb_test_lockstep cb_test_model cb_test_jsm nd_entry nd_jsm cb_base)
endforeach()

cb_test(test_sim_client SOURCES test_sim_client.c LINK cb_test_sim_client cb_test_history cb_base)
# With Debian's beanstalkd; see tests/README.md for the labels.
cb_test(test_sim_client_real
  SOURCES test_sim_client_real.c
  LINK cb_test_sim_client cb_test_history cb_base
  LABELS short
  TIMEOUT 120)

cb_test(test_series_rule SOURCES test_series_rule.c)
