# Tests that start real daemons, one folder for each feature. tests/README.md explains the labels.

# cb_system_test(NAME LABEL [SCRIPT FILE] [TIMEOUT SECONDS] [ALONE] [RELEASES COMMIT...] [ARGS ARGUMENTS...])
# runs NAME.py of the calling folder, or FILE, as the test FOLDER_NAME.
#   ALONE     the test judges timing or needs both cores, so no other test runs beside it
#   RELEASES  the test needs the programs of these earlier commits
function(cb_system_test name label)
  cmake_parse_arguments(A "ALONE" "SCRIPT;TIMEOUT" "RELEASES;ARGS" ${ARGN})
  get_filename_component(feature ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  if(NOT A_SCRIPT)
    set(A_SCRIPT ${name}.py)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 300)
  endif()
  add_test(NAME ${feature}_${name} COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${A_SCRIPT}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${A_UNPARSED_ARGUMENTS} ${A_ARGS})
  set_tests_properties(${feature}_${name} PROPERTIES LABELS ${label} TIMEOUT ${A_TIMEOUT} RUN_SERIAL ${A_ALONE}
    SKIP_RETURN_CODE 77 ENVIRONMENT "${CB_TEST_ENVIRONMENT}" FIXTURES_REQUIRED "${A_RELEASES}")
endfunction()

foreach(commit 29a3497 4865a57 2f245bae)
  add_test(NAME release_${commit} COMMAND ${CB_PYTHON} -m cbtest.releases ${commit}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  set_tests_properties(release_${commit} PROPERTIES LABELS e2e TIMEOUT 900 SKIP_RETURN_CODE 77 RUN_SERIAL ON
    FIXTURES_SETUP ${commit})
endforeach()

file(GLOB feature_lists CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
foreach(list_file IN LISTS feature_lists)
  get_filename_component(folder ${list_file} DIRECTORY)
  add_subdirectory(${folder})
endforeach()
