cb_test(test_calendar SOURCES test_calendar.c LINK cb_calendar)

add_executable(due_times due_times.c)
target_link_libraries(due_times PRIVATE cb_calendar cb_warnings)
set(compare ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/compare.py $<TARGET_FILE:due_times>)
add_test(NAME calendar_compare COMMAND ${compare} 20)
add_test(NAME calendar_compare_long COMMAND ${compare} 2000)
set_tests_properties(calendar_compare PROPERTIES LABELS unit TIMEOUT 120)
set_tests_properties(calendar_compare_long PROPERTIES LABELS long TIMEOUT 1800)
