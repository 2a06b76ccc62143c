# The command-line tool.
cb_program(coolbeans SOURCES main.c LINK ctl_commands cb_version)
