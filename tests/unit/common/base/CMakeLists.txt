foreach(module buf bytes heap json_path list map policy pool rng tags tube_name)
  cb_test(test_cb_${module} SOURCES test_cb_${module}.c LINK cb_base)
endforeach()
