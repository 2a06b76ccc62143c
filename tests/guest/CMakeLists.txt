# Each script builds the guest if it must. This does so first, so that they can run at the same time.
cb_add_test(guest_prepare long 1800 ${CMAKE_CURRENT_SOURCE_DIR}/prepare.sh ${CMAKE_BINARY_DIR})
# It makes packages from the build, as some other tests do. The slowest tests wait for it, so it starts first.
set_tests_properties(guest_prepare PROPERTIES FIXTURES_SETUP guest RESOURCE_LOCK cmake_install COST 1000)

foreach(name IN ITEMS power_cuts crash_states)
  cb_add_test(guest_${name} long 3600 ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  # The emulation needs a core.
  set_tests_properties(guest_${name} PROPERTIES FIXTURES_REQUIRED guest PROCESSORS 2 COST 500)
endforeach()
