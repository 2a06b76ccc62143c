cb_test(test_work_slot SOURCES test_work_slot.c LINK ctl_commands)

# It compiles its own programs, so one preset is enough.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT CB_SANITIZE)
  add_test(NAME work_slot_mutants COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/mutants/mutants.py --cc ${CMAKE_C_COMPILER})
  set_tests_properties(work_slot_mutants PROPERTIES LABELS unit TIMEOUT 300)
endif()
