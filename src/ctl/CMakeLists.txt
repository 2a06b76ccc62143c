# The command-line tool.
cb_program(coolbeans SOURCES main.c LINK ctl_commands)
target_compile_definitions(coolbeans PRIVATE CB_VERSION="${PROJECT_VERSION}")
