# A library of its own, so that a new commit recompiles one file.
set(header ${CMAKE_CURRENT_BINARY_DIR}/cb_commit.h)
add_custom_target(cb_commit BYPRODUCTS ${header} COMMENT "Reading the commit" VERBATIM
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DHEADER=${header} -P ${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake)

cb_library(cb_version SOURCES cb_version.c)
add_dependencies(cb_version cb_commit)
target_include_directories(cb_version PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_compile_definitions(cb_version PRIVATE CB_VERSION="${PROJECT_VERSION}")
