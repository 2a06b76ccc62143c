cb_system_test(backup short)
cb_system_test(import_large long SCRIPT backup.py ARGS --jobs 100000 from_beanstalkd_and_back)
cb_system_test(under_load long TIMEOUT 900)
