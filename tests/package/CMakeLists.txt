# These install packages on machines with their own systemd. The first one to run fetches a Debian, some 100 MB.
add_test(NAME package_quick COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/quick.sh ${CMAKE_BINARY_DIR}/package ${CMAKE_BINARY_DIR})
set_tests_properties(package_quick PROPERTIES LABELS long TIMEOUT 900 RESOURCE_LOCK "cluster;cmake_install" SKIP_RETURN_CODE 77)
add_test(NAME package_tarball_quick
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tarball_quick.sh ${CMAKE_BINARY_DIR}/package ${CMAKE_BINARY_DIR})
set_tests_properties(package_tarball_quick PROPERTIES LABELS e2e TIMEOUT 300 RESOURCE_LOCK cmake_install SKIP_RETURN_CODE 77)
add_test(NAME package_cron COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/cron.sh ${CMAKE_BINARY_DIR}/package ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(package_cron PROPERTIES LABELS long TIMEOUT 900 RESOURCE_LOCK cluster SKIP_RETURN_CODE 77)
foreach(name IN ITEMS install operate going_over disaster tarball tarball_install)
  add_test(NAME package_${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh ${CMAKE_BINARY_DIR}/package)
  set_tests_properties(package_${name} PROPERTIES LABELS long TIMEOUT 3600 RESOURCE_LOCK cluster SKIP_RETURN_CODE 77)
endforeach()

# The container image's commands, on the built programs. image.sh builds the real image, and needs buildah.
add_test(NAME package_image_quick COMMAND ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/image.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(package_image_quick PROPERTIES LABELS e2e TIMEOUT 300 SKIP_RETURN_CODE 77 ENVIRONMENT "${CB_TEST_ENVIRONMENT}")

add_test(NAME beanstalkd_defaults COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/defaults.sh)
set_tests_properties(beanstalkd_defaults PROPERTIES LABELS unit TIMEOUT 60)
