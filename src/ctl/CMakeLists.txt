# The command-line tool: main.c is the table of its commands.
cb_program(coolbeans SOURCES main.c LINK ctl_admin ctl_backup ctl_bench ctl_dashboard ctl_doctor ctl_jobs)
target_compile_definitions(coolbeans PRIVATE CB_VERSION="${PROJECT_VERSION}")
