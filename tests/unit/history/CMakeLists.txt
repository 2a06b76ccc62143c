add_library(cb_test_examples STATIC examples.c)
target_link_libraries(cb_test_examples PUBLIC cb_test_history PRIVATE PkgConfig::CMOCKA cb_warnings)

cb_test(test_history_check_jobs SOURCES test_check_jobs.c LINK cb_test_examples cb_test_history)
cb_test(test_history_check_holds SOURCES test_check_holds.c LINK cb_test_examples cb_test_history)
cb_test(test_history_check_order SOURCES test_check_order.c LINK cb_test_examples cb_test_history)
cb_test(test_history SOURCES test_history.c LINK cb_test_history)
cb_test(test_history_random SOURCES test_random.c queue_server.c queue_clients.c LINK cb_test_history ARGS 1 100)
cb_add_test(test_history_random_long long 600 test_history_random)
add_test(NAME test_history_program
  COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/test_program.sh $<TARGET_FILE:history_check>
    ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(test_history_program PROPERTIES LABELS unit TIMEOUT 60)
