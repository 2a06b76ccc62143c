# Each boots a virtual machine under emulation. The first one to run also builds it.
foreach(name IN ITEMS power_cuts crash_states containers kubernetes)
  add_test(NAME guest_${name} COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  set_tests_properties(guest_${name} PROPERTIES LABELS long TIMEOUT 7200 RUN_SERIAL ON SKIP_RETURN_CODE 77)
endforeach()
