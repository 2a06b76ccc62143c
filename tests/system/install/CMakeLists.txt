cb_system_test(three_hosts e2e)
cb_system_test(again long)
cb_system_test(durable e2e)
# package_quick also runs `cmake --install`, which writes to the build directory.
set_tests_properties(install_three_hosts PROPERTIES RESOURCE_LOCK cmake_install)
