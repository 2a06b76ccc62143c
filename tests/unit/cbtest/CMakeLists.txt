# The support package's own client, load, checker and marks.
add_test(NAME cbtest_checker COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_checker.py)
add_test(NAME cbtest_client COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_client.py
  --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_test(NAME cbtest_marks COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_marks.py)
set_tests_properties(cbtest_checker cbtest_client cbtest_marks PROPERTIES LABELS unit TIMEOUT 60)
