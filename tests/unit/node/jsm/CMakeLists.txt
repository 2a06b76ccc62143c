foreach(name put tube reserve job time conn stats session limits records lazy level source policy window work
    bodies list group batch gate watches idle namespace caps pause failure invariants order late event kick_order edit
    schedule_outcome move keep debounce)
  cb_test(test_jsm_${name}
    SOURCES test_jsm_${name}.c
    LINK cb_test_jsm nd_jsm cb_base)
endforeach()
cb_test(test_jsm_memory SOURCES test_jsm_memory.c LINK cb_test_jsm_driver cb_test_lockstep nd_jsm cb_base)
cb_test(test_jsm_released SOURCES test_jsm_released.c seeded_log.c seeded_log_profile.c LINK cb_test_jsm nd_jsm cb_base
  TIMEOUT 300)
cb_test(test_jsm_stream SOURCES test_jsm_stream.c seeded_log.c seeded_log_profile.c LINK cb_test_jsm nd_jsm cb_base)
