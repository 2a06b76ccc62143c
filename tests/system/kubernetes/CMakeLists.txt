cb_system_test(render e2e)
cb_system_test(install long TIMEOUT 600)
cb_system_test(lifecycle long ALONE TIMEOUT 1800)
cb_system_test(repair long TIMEOUT 600)
