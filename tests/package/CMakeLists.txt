# Each installs what scripts/package builds. The first run fetches a Debian, some 100 MB.
foreach(name IN ITEMS install operate going_over)
  add_test(NAME package_${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh ${CMAKE_BINARY_DIR}/package)
  set_tests_properties(package_${name} PROPERTIES LABELS long TIMEOUT 3600 RESOURCE_LOCK cluster SKIP_RETURN_CODE 77)
endforeach()
