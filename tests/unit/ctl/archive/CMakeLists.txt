cb_test(test_archive SOURCES test_archive.c LINK ctl_archive)
