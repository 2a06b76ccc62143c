# The rig stands in for the replica: its functions are defined there, so nd_replica's are not taken.
set(rig core_rig.c core_rig_replica.c core_pair.c)
foreach(name test_core_bodies test_core_budget test_core_clock test_core_copy test_core_digest test_core_install
    test_core_install_disk test_core_keep test_core_level test_core_log test_core_space test_core_flush test_core_monitor
    test_core_pace)
  cb_test(${name} SOURCES ${name}.c ${rig} LINK nd_core cb_test_store_mem)
endforeach()
