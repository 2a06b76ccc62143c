foreach(name addr advice clock config listen log log_stall manual options resolve service)
  cb_test(test_cb_${name} SOURCES test_cb_${name}.c LINK cb_sys)
endforeach()
cb_test(test_cb_parcel SOURCES test_cb_parcel.c LINK cb_sys cb_metrics)
