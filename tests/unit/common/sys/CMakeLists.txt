foreach(name addr advice clock config listen log log_stall manual options parcel resolve service)
  cb_test(test_cb_${name} SOURCES test_cb_${name}.c LINK cb_sys)
endforeach()
