cb_test(test_health SOURCES test_health.c LINK nd_handover)
