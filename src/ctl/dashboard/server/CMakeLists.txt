# The page's files go into the program as they are. Each is served by its name, without its folder.
file(GLOB_RECURSE page_files CONFIGURE_DEPENDS ../page/*.html ../page/*.css ../page/*.js)
foreach(path IN LISTS page_files)
  cmake_path(GET path FILENAME name)
  string(MAKE_C_IDENTIFIER ${name} array)
  string(APPEND arrays "static const unsigned char ${array}[] = {\n#embed \"${path}\"\n};\n")
  string(REGEX MATCH "[a-z]+$" type ${name})
  string(APPEND rows " X(\"${name}\", ${type}, ${array})")
endforeach()
file(GENERATE OUTPUT generated/ctl/dashboard/server/dashboard_page.h CONTENT "${arrays}#define DASHBOARD_FILES(X)${rows}\n")

# The command, its login and its routes.
file(GLOB sources CONFIGURE_DEPENDS *.c)
cb_library(ctl_dashboard SOURCES ${sources} LINK ctl_dashboard_monitor ctl_client ctl_jobs cb_http)
target_include_directories(ctl_dashboard PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
