# These install packages on machines with their own systemd. The first one to run fetches a Debian, some 100 MB.
set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(work ${CMAKE_BINARY_DIR}/package)
cb_add_test(package_quick long 900 ${here}/quick.sh ${work} ${CMAKE_BINARY_DIR})
set_tests_properties(package_quick PROPERTIES RESOURCE_LOCK "cluster;cmake_install")
cb_add_test(package_tarball_quick e2e 300 ${here}/tarball_quick.sh ${work} ${CMAKE_BINARY_DIR})
set_tests_properties(package_tarball_quick PROPERTIES RESOURCE_LOCK cmake_install)
# It installs the tarball that package_tarball_quick has made from this build.
cb_add_test(package_tarball_quick_install long 900 ${here}/tarball_install.sh ${work} ${CMAKE_BINARY_DIR}/packages)
set_tests_properties(package_tarball_quick PROPERTIES FIXTURES_SETUP tarball)
set_tests_properties(package_tarball_quick_install PROPERTIES FIXTURES_REQUIRED tarball RESOURCE_LOCK cluster)
cb_add_test(package_cron long 900 ${here}/cron.sh ${work} ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(package_cron PROPERTIES RESOURCE_LOCK cluster)
foreach(name IN ITEMS install operate going_over disaster tarball tarball_install)
  cb_add_test(package_${name} long 3600 ${here}/${name}.sh ${work})
  set_tests_properties(package_${name} PROPERTIES RESOURCE_LOCK cluster)
endforeach()
set_tests_properties(package_tarball PROPERTIES RUN_SERIAL ON) # it limits the time to the first job

# The container image's commands, on the built programs. image.sh builds the real image, and needs buildah.
cb_add_test(package_image_quick e2e 300 ${CB_PYTHON} ${here}/image.py --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(package_image_quick PROPERTIES ENVIRONMENT "${CB_TEST_ENVIRONMENT}")

cb_add_test(beanstalkd_defaults unit 60 ${here}/defaults.sh)
cb_add_test(package_old_default unit 60 ${here}/old_default.sh)
cb_add_test(package_old_release unit 60 ${here}/old_release.sh)
