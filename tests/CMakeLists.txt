# Every folder of tests/ that has a CMakeLists.txt is taken in: a new one needs no line here.
# A folder under unit/ never adds its own subfolders: each is found by itself.
set(CB_TESTS_DIR ${CMAKE_CURRENT_SOURCE_DIR})

# The command that runs a Python script. Debian's Python comes first because no other one sees Debian's modules.
find_program(CB_PYTHON3 python3 HINTS /usr/bin REQUIRED)
set(CB_PYTHON env CBTEST_PYTHON=${CB_PYTHON3} ${CB_TESTS_DIR}/run)

# The versions of releases.txt.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS releases.txt)
file(STRINGS releases.txt cb_release_rows REGEX "^[ \t]*[0-9]")
list(TRANSFORM cb_release_rows STRIP)
list(TRANSFORM cb_release_rows REPLACE "[ \t].*" "" OUTPUT_VARIABLE CB_RELEASES)
list(GET CB_RELEASES -1 CB_LAST_RELEASE)

# For cb_add_test.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS hunt.txt)
file(STRINGS hunt.txt CB_HUNT_ROWS REGEX "^[a-z]")

# What the others link comes first.
set(cb_test_folders support history)
file(GLOB_RECURSE cb_unit_lists CONFIGURE_DEPENDS RELATIVE ${CB_TESTS_DIR}
  ${CB_TESTS_DIR}/unit/CMakeLists.txt)
list(SORT cb_unit_lists)
foreach(list_file IN LISTS cb_unit_lists)
  get_filename_component(folder ${list_file} DIRECTORY)
  list(APPEND cb_test_folders ${folder})
endforeach()
# Then those that others build on, then the rest.
list(APPEND cb_test_folders fuzz model sim lint)
file(GLOB cb_other_lists CONFIGURE_DEPENDS RELATIVE ${CB_TESTS_DIR} ${CB_TESTS_DIR}/*/CMakeLists.txt)
list(TRANSFORM cb_other_lists REPLACE "/CMakeLists.txt" "")
list(APPEND cb_test_folders ${cb_other_lists})
list(REMOVE_DUPLICATES cb_test_folders)

foreach(folder IN LISTS cb_test_folders)
  add_subdirectory(${folder})
endforeach()
