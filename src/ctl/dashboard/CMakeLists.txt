# 'coolbeans dashboard'. The page's files go into the program as they are, each as a list of its bytes.
foreach(name page.html page.css page.js)
  file(READ ${name} hex HEX)
  string(REGEX REPLACE "(..)" "0x\\1," bytes ${hex})
  string(MAKE_C_IDENTIFIER ${name} array)
  string(APPEND arrays "static const unsigned char ${array}[] = {${bytes}};\n")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${name})
endforeach()
file(GENERATE OUTPUT generated/ctl/dashboard/dashboard_page.h CONTENT "${arrays}")

cb_library(ctl_dashboard
  SOURCES dashboard.c dashboard_api.c dashboard_guard.c
  LINK ctl_jobs cb_http)
target_include_directories(ctl_dashboard PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
