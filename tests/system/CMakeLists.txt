# Tests that start real daemons, one folder for each feature. tests/README.md explains the labels and the marks.

# For each script PATH, this sets PATH/marked to its marked functions, PATH/FUNCTION to the part that runs one of
# them, and PATH/has_unmarked.
file(GLOB scripts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/*.py)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${scripts} ${CB_TESTS_DIR}/support/cbtest/marks.py)
execute_process(COMMAND ${CB_PYTHON} -m cbtest.marks ${scripts}
  OUTPUT_FILE ${CMAKE_CURRENT_BINARY_DIR}/marks.cmake COMMAND_ERROR_IS_FATAL ANY)
include(${CMAKE_CURRENT_BINARY_DIR}/marks.cmake)

# Adds one test for cb_system_test, whose variables it reads. The further arguments select the functions.
function(cb_system_part name label timeout release)
  set(bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  if(label STREQUAL "short" AND CB_SHORT_BIN)
    set(bin ${CB_SHORT_BIN})
  endif()
  cb_add_test(${name} ${label} ${timeout} ${CB_PYTHON} ${script} --bin ${bin} ${ARGN} ${A_ARGS})
  set_tests_properties(${name} PROPERTIES RUN_SERIAL ${A_ALONE} FIXTURES_REQUIRED "${release}"
    ENVIRONMENT "CBTEST_RELEASES=${release};${CB_TEST_ENVIRONMENT}")
endfunction()

# cb_system_test(NAME LABEL [SCRIPT FILE] [TIMEOUT SECONDS] [LONG_TIMEOUT SECONDS] [ALONE] [ARGS ...])
# runs NAME.py of the calling folder as the test FOLDER_NAME. Functions whose marks give them a slower label become
# the tests FOLDER_NAME_e2e and FOLDER_NAME_long. Those that need the last release become FOLDER_NAME_last or
# FOLDER_NAME_last_long, so that a clone without that release still runs the others. A long script is one test.
#   SCRIPT        runs FILE instead, for a further run with other ARGS. Only a long one may name functions of a marked script
#   LONG_TIMEOUT  the timeout of FOLDER_NAME_long and FOLDER_NAME_last_long
#   ALONE         the test judges timing or needs both cores, so no other test runs beside it
function(cb_system_test name label)
  cmake_parse_arguments(A "ALONE" "SCRIPT;TIMEOUT;LONG_TIMEOUT" "ARGS" ${ARGN})
  get_filename_component(feature ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  if(A_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "${feature}_${name} has unknown arguments: ${A_UNPARSED_ARGUMENTS}")
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 300)
  endif()
  if(label STREQUAL "long")
    set(A_LONG_TIMEOUT ${A_TIMEOUT})
  elseif(NOT A_LONG_TIMEOUT)
    set(A_LONG_TIMEOUT 300)
  endif()
  set(script ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py)
  if(A_SCRIPT)
    set(script ${CMAKE_CURRENT_SOURCE_DIR}/${A_SCRIPT})
  endif()

  # The part `own` has the functions that keep the label.
  foreach(function IN LISTS ${script}/marked)
    set(part ${${script}/${function}})
    if(label STREQUAL "long" AND part MATCHES "^last")
      set(own_release ${CB_LAST_RELEASE})
    endif()
    if(label STREQUAL "long" OR part STREQUAL label)
      set(part own)
    endif()
    list(APPEND ${part}_functions ${function})
  endforeach()
  set(last_release ${CB_LAST_RELEASE})
  set(last_long_release ${CB_LAST_RELEASE})

  if(own_functions OR ${script}/has_unmarked)
    set(without ${e2e_functions} ${last_functions} ${long_functions} ${last_long_functions})
    list(TRANSFORM without PREPEND --without=)
    cb_system_part(${feature}_${name} ${label} ${A_TIMEOUT} "${own_release}" ${without})
  endif()
  foreach(part e2e last)
    if(${part}_functions)
      cb_system_part(${feature}_${name}_${part} e2e ${A_TIMEOUT} "${${part}_release}" ${${part}_functions})
    endif()
  endforeach()
  foreach(part long last_long)
    if(${part}_functions)
      cb_system_part(${feature}_${name}_${part} long ${A_LONG_TIMEOUT} "${${part}_release}" ${${part}_functions})
    endif()
  endforeach()
endfunction()

cb_add_test(release_${CB_LAST_RELEASE} e2e 900 ${CB_PYTHON} -m cbtest.releases)
set_tests_properties(release_${CB_LAST_RELEASE} PROPERTIES RUN_SERIAL ON FIXTURES_SETUP ${CB_LAST_RELEASE})

file(GLOB feature_lists CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
foreach(list_file IN LISTS feature_lists)
  get_filename_component(folder ${list_file} DIRECTORY)
  add_subdirectory(${folder})
endforeach()
