# coolbeans: a replicated, durable work queue that speaks the beanstalkd protocol.
cmake_minimum_required(VERSION 4.4)
project(coolbeans VERSION 0.10.0 LANGUAGES C)

include(GNUInstallDirs)
include(cmake/options.cmake)      # build options, compiler flags, sanitizers
include(cmake/dependencies.cmake) # every third-party library, once, with its reason
include(cmake/targets.cmake)      # cb_library(), cb_daemon(), cb_test()

set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
enable_testing()

# Each folder of src/ is a library or a program; tests/lint/layers.py says which may know which.
file(GLOB_RECURSE cb_source_lists CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/CMakeLists.txt)
foreach(list_file IN LISTS cb_source_lists)
  get_filename_component(folder ${list_file} DIRECTORY)
  add_subdirectory(${folder})
endforeach()
if(CB_TESTS)
  add_subdirectory(tests)
endif()
if(TARGET coolbeans-node AND TARGET coolbeans-proxy AND TARGET coolbeans)
  add_subdirectory(deploy)
  add_subdirectory(deploy/manual)
endif()
