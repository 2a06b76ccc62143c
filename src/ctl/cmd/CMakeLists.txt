# The dashboard's files go into the program as they are.
file(GLOB page_files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/dashboard
  dashboard/*.html dashboard/*.css dashboard/*.js)
foreach(name ${page_files})
  string(MAKE_C_IDENTIFIER ${name} array)
  string(APPEND arrays "static const unsigned char ${array}[] = {\n#embed \"${CMAKE_CURRENT_SOURCE_DIR}/dashboard/${name}\"\n};\n")
  string(REGEX MATCH "[a-z]+$" type ${name})
  string(APPEND rows " X(\"${name}\", ${type}, ${array})")
endforeach()
file(GENERATE OUTPUT generated/ctl/cmd/dashboard/dashboard_page.h CONTENT "${arrays}#define DASHBOARD_FILES(X)${rows}\n")

# The commands, with one folder for each topic. A new file needs no line here.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
cb_library(ctl_commands SOURCES ${sources} LINK ctl_bench ctl_client ctl_jobs ctl_offline cb_http cb_version)
target_include_directories(ctl_commands PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
# The commands mostly wait, so optimizing them only makes a debug build slower.
target_compile_options(ctl_commands PRIVATE $<$<CONFIG:Debug>:-O0>)
