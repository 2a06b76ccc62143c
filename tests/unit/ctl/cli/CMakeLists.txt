cb_test(test_ctl_text SOURCES test_ctl_text.c LINK ctl_jobs)
cb_test(test_cli_table SOURCES test_cli_table.c LINK ctl_cli)
cb_test(test_ctl_time SOURCES test_ctl_time.c LINK ctl_cli)
cb_test(test_cli_wrap SOURCES test_cli_wrap.c LINK ctl_cli)
