cb_system_test(migrate short)
cb_system_test(migrate_kills long SCRIPT migrate.py ARGS --kills 50 kills_lose_and_double_nothing)
