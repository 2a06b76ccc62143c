# --migrate-from: clients see one queue while an old beanstalkd is worked off.
cb_library(px_migrate
  SOURCES migrate.c migrate_ids.c migrate_relay.c migrate_reserve.c migrate_sides.c migrate_tubes.c
          migrate_watch.c migrate_yaml.c
  LINK px_protocol cb_beanstalk cb_sys cb_base
  PRIVATE Threads::Threads)
