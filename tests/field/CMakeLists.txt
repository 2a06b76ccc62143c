# Hosts as people have them, see lab.py. Each script is a test: a new one needs no line here.
find_program(CB_SYSTEM_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH)
find_program(CB_SYSTEM_PYTHON3 python3 REQUIRED)
file(GLOB scripts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.py)
list(REMOVE_ITEM scripts ${CMAKE_CURRENT_SOURCE_DIR}/lab.py ${CMAKE_CURRENT_SOURCE_DIR}/dns_stub.py)
foreach(script IN LISTS scripts)
  get_filename_component(name ${script} NAME_WE)
  add_test(NAME field_${name} COMMAND ${CB_SYSTEM_PYTHON3} ${script}
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} --work ${CMAKE_BINARY_DIR}/field)
  set_tests_properties(field_${name} PROPERTIES LABELS e2e TIMEOUT 120 RESOURCE_LOCK cluster SKIP_RETURN_CODE 77)
endforeach()
