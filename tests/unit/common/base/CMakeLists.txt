foreach(module buf bytes heap list map pool rng tags tube_name)
  cb_test(test_cb_${module} SOURCES test_cb_${module}.c LINK cb_base)
endforeach()
