cb_test(test_calendar SOURCES test_calendar.c LINK cb_calendar)

add_executable(due_times due_times.c)
target_link_libraries(due_times PRIVATE cb_calendar cb_warnings)
set(compare ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/compare.py $<TARGET_FILE:due_times>)
cb_add_test(calendar_compare unit 120 ${compare} 20)
cb_add_test(calendar_compare_long long 1800 ${compare} 2000)
