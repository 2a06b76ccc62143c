set(disk ${CB_TESTS_DIR}/support/fake_log_disk.c)

cb_test(test_fake_log_disk SOURCES test_fake_log_disk.c ${disk} LINK nd_log cb_sys cb_base)
cb_test(test_log SOURCES test_log.c ${disk} LINK nd_log cb_sys cb_base)
cb_test(test_log_old SOURCES test_log_old.c ${disk} LINK nd_log cb_sys cb_base)
cb_test(test_log_open SOURCES test_log_open.c ${disk} LINK nd_log cb_sys cb_base)
cb_test(test_log_scrub SOURCES test_log_scrub.c LINK nd_log cb_sys cb_base)
cb_test(test_log_uv SOURCES test_log_uv.c LINK nd_log cb_sys cb_base PRIVATE PkgConfig::UV)
cb_test(test_log_vote SOURCES test_log_vote.c LINK nd_log cb_sys cb_base)
