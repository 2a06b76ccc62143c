# The commands about jobs and the dashboard, against real clusters.
find_program(CB_SYSTEM_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(CB_SYSTEM_PYTHON3 python3 REQUIRED)
set(names commands page scale)
set(labels short e2e long)
foreach(name label IN ZIP_LISTS names labels)
  add_test(NAME jobs_${name} COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  set_tests_properties(jobs_${name} PROPERTIES LABELS ${label} TIMEOUT 400 RESOURCE_LOCK cluster
    ENVIRONMENT "${CB_TEST_ENVIRONMENT}")
endforeach()
