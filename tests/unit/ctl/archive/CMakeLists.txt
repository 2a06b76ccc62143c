cb_test(test_archive SOURCES test_archive.c LINK ctl_archive)
cb_test(test_binlog_read SOURCES test_binlog_read.c LINK ctl_archive)
cb_test(test_scope SOURCES test_scope.c LINK ctl_archive)
