# The oracle of the job state machine, and the two in lock-step.
add_library(cb_test_model STATIC model.c model_work.c model_command.c model_limits.c model_operator.c model_read.c
  model_namespace.c model_pattern.c model_policy.c model_put.c model_window.c model_release.c model_schedule.c model_gate.c model_group.c model_bulk.c
  model_move.c)
target_include_directories(cb_test_model PUBLIC ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(cb_test_model PUBLIC cb_base PRIVATE cb_warnings)

# Entries to try it with, and the comparison of a machine with it.
add_library(cb_test_lockstep STATIC lockstep_log.c lockstep_compare.c lockstep_policy.c lockstep_print.c
  lockstep_profiles.c lockstep_replay.c lockstep_schedule.c lockstep_move.c)
target_link_libraries(cb_test_lockstep PUBLIC cb_test_model nd_jsm cb_base PRIVATE cb_warnings)

# The sanitizers make it ten times as slow: then each profile once, instead of four times.
if(CB_SANITIZE)
  set(lockstep_args first=8 seeds=16)
endif()
cb_test(test_lockstep
  SOURCES test_lockstep.c
  LINK cb_test_lockstep cb_test_model cb_test_jsm nd_jsm cb_base
  LABELS model
  ARGS ${lockstep_args}
  TIMEOUT 300)
set_tests_properties(test_lockstep PROPERTIES COST 20) # the slowest quick test must not start last
