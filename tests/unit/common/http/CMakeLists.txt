cb_test(test_http SOURCES test_http.c LINK cb_http cb_base PRIVATE PkgConfig::UV)
