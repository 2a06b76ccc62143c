foreach(name put tube reserve job time conn stats session limits records lazy level source policy window work)
  cb_test(test_jsm_${name}
    SOURCES test_jsm_${name}.c
    LINK cb_test_jsm nd_jsm cb_base)
endforeach()
# These look inside the machine.
foreach(name bodies list watches)
  cb_test(test_jsm_${name} SOURCES test_jsm_${name}.c LINK cb_test_jsm nd_jsm cb_base)
  target_include_directories(test_jsm_${name} SYSTEM PRIVATE ${UTHASH_INCLUDE_DIR})
endforeach()
