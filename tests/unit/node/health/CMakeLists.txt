cb_test(test_health SOURCES test_health.c LINK nd_handover)
cb_test(test_reach SOURCES test_reach.c LINK nd_handover)
