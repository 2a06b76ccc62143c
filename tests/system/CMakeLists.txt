# Tests that start real daemons, one folder for each feature. tests/README.md explains the labels.

# CI has time to build only the last release. A test that needs an older one must have the label long.
set(older_releases 29a3497 4865a57 2f245bae 2a020ae0 42e8bb6f b500893e)
set(last_release 390ddb1c)

# cb_system_test(NAME LABEL [SCRIPT FILE] [TIMEOUT SECONDS] [ALONE] [RELEASES COMMIT...] [ARGS ARGUMENTS...])
# runs NAME.py of the calling folder, or FILE, as the test FOLDER_NAME.
#   ALONE     the test judges timing or needs both cores, so no other test runs beside it
#   RELEASES  the test needs the programs of these earlier commits
function(cb_system_test name label)
  cmake_parse_arguments(A "ALONE" "SCRIPT;TIMEOUT" "RELEASES;ARGS" ${ARGN})
  get_filename_component(feature ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  foreach(commit IN LISTS A_RELEASES)
    if(NOT commit STREQUAL last_release AND NOT label STREQUAL "long")
      message(FATAL_ERROR "${feature}_${name} needs release ${commit}, which CI does not build: give it the label long")
    endif()
  endforeach()
  if(NOT A_SCRIPT)
    set(A_SCRIPT ${name}.py)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 300)
  endif()
  cb_add_test(${feature}_${name} ${label} ${A_TIMEOUT} ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${A_SCRIPT}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${A_UNPARSED_ARGUMENTS} ${A_ARGS})
  set_tests_properties(${feature}_${name} PROPERTIES RUN_SERIAL ${A_ALONE} ENVIRONMENT "${CB_TEST_ENVIRONMENT}"
    FIXTURES_REQUIRED "${A_RELEASES}")
endfunction()

# cb_split_test(NAME LABEL FUNCTIONS RELEASES COMMIT...) runs NAME.py without those functions, which need earlier
# releases and so become the long test FOLDER_NAME_old.
function(cb_split_test name label functions)
  list(TRANSFORM functions PREPEND --without= OUTPUT_VARIABLE without)
  cb_system_test(${name} ${label} ARGS ${without})
  cb_system_test(${name}_old long SCRIPT ${name}.py ${ARGN} ARGS ${functions})
endfunction()

foreach(commit IN LISTS older_releases last_release)
  set(label e2e)
  if(commit IN_LIST older_releases)
    set(label long)
  endif()
  cb_add_test(release_${commit} ${label} 900 ${CB_PYTHON} -m cbtest.releases ${commit}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  set_tests_properties(release_${commit} PROPERTIES RUN_SERIAL ON FIXTURES_SETUP ${commit})
endforeach()

file(GLOB feature_lists CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
foreach(list_file IN LISTS feature_lists)
  get_filename_component(folder ${list_file} DIRECTORY)
  add_subdirectory(${folder})
endforeach()
