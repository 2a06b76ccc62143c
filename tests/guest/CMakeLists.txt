# Each boots a virtual machine under emulation. The first one to run also builds it.
foreach(name IN ITEMS power_cuts crash_states containers kubernetes)
  cb_add_test(guest_${name} long 7200 ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  # The emulation needs a core. They make packages from the build, as some other tests do.
  set_tests_properties(guest_${name} PROPERTIES PROCESSORS 2 RESOURCE_LOCK cmake_install)
endforeach()
# It emulates two processors. Beside other tests, its members stall and Helm's upgrade times out.
set_tests_properties(guest_kubernetes PROPERTIES RUN_SERIAL ON)
