# The commands, with one folder for each topic. A new file needs no line here.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
cb_library(ctl_commands SOURCES ${sources} LINK ctl_bench ctl_client ctl_dashboard ctl_jobs ctl_offline cb_http cb_version)
# The commands mostly wait, so optimizing them only makes a debug build slower.
target_compile_options(ctl_commands PRIVATE $<$<CONFIG:Debug>:-O0>)
