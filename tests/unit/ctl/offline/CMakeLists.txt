cb_test(test_offline SOURCES test_offline.c LINK ctl_offline)
cb_test(test_place SOURCES test_place.c LINK ctl_offline)
cb_test(test_salvage SOURCES test_salvage.c LINK ctl_offline)
cb_test(test_import_memory SOURCES test_import_memory.c LINK ctl_offline)
