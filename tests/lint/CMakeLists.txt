# The conventions that a program can check, each a test with the label lint, and for each a self-test
# that shows that it can fail.
find_program(CB_PYTHON3 python3 REQUIRED)

function(cb_lint name)
  add_test(NAME lint_${name} COMMAND ${ARGN})
  set_tests_properties(lint_${name} PROPERTIES LABELS lint TIMEOUT 60 SKIP_RETURN_CODE 77)
endfunction()

cb_lint(layers ${CB_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/layers.py)
cb_lint(layers_self ${CB_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/layers.py --self-test)
cb_lint(style ${CB_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/style.py)
cb_lint(style_self ${CB_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/style.py --self-test)
cb_lint(names ${CB_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/names.py)
cb_lint(names_self ${CB_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/names.py --self-test)
cb_lint(events ${CB_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/events.py)
cb_lint(events_self ${CB_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/events.py --self-test)
cb_lint(format ${CMAKE_CURRENT_SOURCE_DIR}/format.sh)
cb_lint(format_self ${CMAKE_CURRENT_SOURCE_DIR}/format.sh --self-test)
cb_lint(planted ${CMAKE_CURRENT_SOURCE_DIR}/planted.sh)

# cb_lint_pure(LIBRARY [libraries it may call]): by symbols, where nothing else adds any.
function(cb_lint_pure library)
  if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug" OR CB_SANITIZE OR CB_COVERAGE OR CB_FUZZ)
    return()
  endif()
  foreach(name IN ITEMS ${library} ${ARGN})
    if(TARGET ${name})
      list(APPEND files $<TARGET_FILE:${name}>)
    else()
      list(APPEND files lib${name}.a) # purity.sh says that it is missing
    endif()
  endforeach()
  cb_lint(purity_${library} ${CMAKE_CURRENT_SOURCE_DIR}/purity.sh ${files})
endfunction()

add_test(NAME lint_summary_self COMMAND ${CB_PYTHON3} ${CMAKE_SOURCE_DIR}/scripts/summary.py --self-test)
set_tests_properties(lint_summary_self PROPERTIES LABELS lint TIMEOUT 60)
cb_lint(purity_self ${CMAKE_CURRENT_SOURCE_DIR}/purity.sh --self-test ${CMAKE_C_COMPILER})
cb_lint_pure(nd_jsm cb_base)
cb_lint_pure(nd_entry nd_jsm cb_base)
cb_lint_pure(nd_link_frame cb_base)
cb_lint_pure(nd_proposer nd_entry nd_jsm cb_wire cb_base)
cb_lint_pure(nd_judge cb_base)
cb_lint_pure(px_protocol cb_base)
cb_lint_pure(px_engine px_protocol cb_wire cb_base)

# The units as deploy/ configures them: after this folder, before any test runs, where the daemons are.
if(TARGET coolbeans-node AND TARGET coolbeans-proxy AND TARGET coolbeans)
  set(units ${CMAKE_BINARY_DIR}/deploy ${CMAKE_SOURCE_DIR}/deploy/examples)
  cb_lint(units ${CMAKE_CURRENT_SOURCE_DIR}/units.sh ${units})
  cb_lint(units_self ${CMAKE_CURRENT_SOURCE_DIR}/units.sh --self-test ${units})
endif()
