# The support package's own client, load and checker.
add_test(NAME cbtest_checker COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_checker.py)
add_test(NAME cbtest_client COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_client.py
  --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(cbtest_checker cbtest_client PROPERTIES LABELS unit TIMEOUT 60)
