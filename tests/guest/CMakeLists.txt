# Each boots a virtual machine under emulation. The first one to run also builds it.
foreach(name IN ITEMS power_cuts crash_states containers kubernetes)
  cb_add_test(guest_${name} long 7200 ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  set_tests_properties(guest_${name} PROPERTIES RUN_SERIAL ON)
endforeach()
