cb_system_test(migrate short)
cb_system_test(migrate_kills long SCRIPT migrate.py ARGS --kills 50 kills_lose_and_double_nothing)
cb_system_test(relay short)
cb_system_test(finish e2e)
cb_system_test(finish_large long SCRIPT finish.py TIMEOUT 1800
  ARGS --jobs 100000 kills_and_parallel_runs_lose_and_double_nothing speed)
