# cb_library(NAME SOURCES ... [LINK our libraries] [PRIVATE third-party libraries])
# A folder of src/ is one static library. Third-party libraries are linked PRIVATE, so that their
# headers can be included from that folder only.
function(cb_library name)
  cmake_parse_arguments(A "" "" "SOURCES;LINK;PRIVATE" ${ARGN})
  add_library(${name} STATIC ${A_SOURCES})
  target_include_directories(${name} PUBLIC ${CMAKE_SOURCE_DIR}/src)
  target_link_libraries(${name} PUBLIC ${A_LINK} PRIVATE ${A_PRIVATE} cb_warnings)
endfunction()

# cb_program(NAME SOURCES ... LINK ...): an executable in build/<preset>/bin.
function(cb_program name)
  cmake_parse_arguments(A "" "" "SOURCES;LINK;PRIVATE" ${ARGN})
  add_executable(${name} ${A_SOURCES})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/src)
  target_link_libraries(${name} PRIVATE ${A_LINK} ${A_PRIVATE} cb_warnings)
endfunction()

# Sets VARIABLE to the labels of the parts of the hunt that list this long test in tests/hunt.txt, or else to release.
function(cb_labels_of_long_test variable name)
  set(labels "")
  foreach(row IN LISTS CB_HUNT_ROWS)
    separate_arguments(patterns UNIX_COMMAND "${row}")
    list(POP_FRONT patterns part)
    list(TRANSFORM patterns REPLACE "\\*" ".*")
    list(JOIN patterns "|" pattern)
    if(name MATCHES "^(${pattern})$")
      list(APPEND labels hunt-${part})
    endif()
  endforeach()
  if(NOT labels)
    set(labels release)
  endif()
  set(${variable} ${labels} PARENT_SCOPE)
endfunction()

# cb_add_test(NAME LABEL TIMEOUT COMMAND...) registers a test, which can exit with 77 to be skipped.
# Only `ctest -C long` sees a test with the label long, so no other command line starts one by accident.
function(cb_add_test name label timeout)
  if(label STREQUAL "long")
    set(only CONFIGURATIONS long)
    cb_labels_of_long_test(more ${name})
    list(APPEND label ${more})
  endif()
  add_test(NAME ${name} ${only} COMMAND ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS "${label}" TIMEOUT ${timeout} SKIP_RETURN_CODE 77)
  if("release" IN_LIST label)
    set_tests_properties(${name} PROPERTIES ENVIRONMENT_MODIFICATION SEED=set:1)
  endif()
endfunction()

# Linking hundreds of tests is a large part of a build. Gold needs half the time, and a build id would add a fifth.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold CB_HAS_GOLD)

# cb_test(NAME SOURCES ... LINK ... [LABELS unit] [TIMEOUT s] [ARGS ...]): a cmocka program run by CTest.
function(cb_test name)
  cmake_parse_arguments(A "" "TIMEOUT" "SOURCES;LINK;PRIVATE;LABELS;ARGS" ${ARGN})
  if(NOT A_LABELS)
    set(A_LABELS unit)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 120)
  endif()
  if(CB_SANITIZE MATCHES thread) # its manual says to expect 5 to 15 times the run time
    math(EXPR A_TIMEOUT "5 * ${A_TIMEOUT}")
  endif()
  add_executable(${name} ${A_SOURCES})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/tests)
  target_link_libraries(${name} PRIVATE ${A_LINK} ${A_PRIVATE} PkgConfig::CMOCKA cb_warnings)
  target_link_options(${name} PRIVATE $<$<BOOL:${CB_HAS_GOLD}>:-fuse-ld=gold> LINKER:--build-id=none)
  # The libraries under test keep the build's flags. The test's own code only has to compile quickly.
  target_compile_options(${name} PRIVATE -O0 $<$<NOT:$<CONFIG:Debug>>:-g1 -fno-lto -U_FORTIFY_SOURCE>)
  cb_add_test(${name} ${A_LABELS} ${A_TIMEOUT} ${name} ${A_ARGS})
  set_tests_properties(${name} PROPERTIES ENVIRONMENT "${CB_TEST_ENVIRONMENT}")
endfunction()

# cb_fuzz(NAME SOURCES ... LINK ...): with CB_FUZZ a libFuzzer program in build/fuzz/fuzz. Other builds only compile
# NAME.c, so that CI notices when a change breaks it.
function(cb_fuzz name)
  cmake_parse_arguments(A "" "" "SOURCES;LINK;PRIVATE" ${ARGN})
  if(CB_FUZZ)
    add_executable(${name} ${A_SOURCES})
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzz)
    target_compile_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  else()
    add_library(${name} OBJECT ${name}.c)
  endif()
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/tests)
  target_link_libraries(${name} PRIVATE ${A_LINK} ${A_PRIVATE} cb_warnings)
  if(NOT TARGET fuzzers) # what the preset builds
    add_custom_target(fuzzers)
  endif()
  add_dependencies(fuzzers ${name})
endfunction()
