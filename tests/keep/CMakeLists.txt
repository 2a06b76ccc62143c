# Backups, recovery and the ways from and to beanstalkd, with real daemons.
find_program(CB_SYSTEM_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)

function(cb_keep name label script)
  add_test(NAME keep_${name} COMMAND ${CB_SYSTEM_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/${script}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${ARGN})
  set_tests_properties(keep_${name} PROPERTIES LABELS ${label} TIMEOUT 400 RESOURCE_LOCK cluster
    ENVIRONMENT "${CB_TEST_ENVIRONMENT}")
endfunction()

cb_keep(backup short backup.py)
cb_keep(import_large long backup.py --jobs 100000 from_beanstalkd_and_back)
cb_keep(under_load long under_load.py)
set_tests_properties(keep_under_load PROPERTIES TIMEOUT 900) # a backup that spares the load is slow
cb_keep(migrate short migrate.py)
cb_keep(migrate_kills long migrate.py --kills 50 kills_lose_and_double_nothing)
