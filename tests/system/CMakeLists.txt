# Tests that start real daemons, one folder for each feature.
find_program(CB_SYSTEM_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)

# cb_system_test(NAME LABEL [ARGUMENTS...]) runs NAME.py of the calling folder as the test FOLDER_NAME.
function(cb_system_test name label)
  get_filename_component(feature ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  add_test(NAME ${feature}_${name} COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --work ${CMAKE_BINARY_DIR}/e2e ${ARGN})
  set_tests_properties(${feature}_${name} PROPERTIES LABELS ${label} TIMEOUT 300 RESOURCE_LOCK cluster
    SKIP_RETURN_CODE 77 ENVIRONMENT "PYTHONPATH=${CB_TESTS_DIR}/e2e:${CB_TESTS_DIR};${CB_TEST_ENVIRONMENT}")
endfunction()

file(GLOB feature_lists CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
foreach(list_file IN LISTS feature_lists)
  get_filename_component(folder ${list_file} DIRECTORY)
  add_subdirectory(${folder})
endforeach()
