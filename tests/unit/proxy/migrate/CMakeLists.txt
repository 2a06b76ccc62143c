cb_test(test_migrate_relay SOURCES test_migrate_relay.c LINK px_migrate)
