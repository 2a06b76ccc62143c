# What every command shares: its declaration, parsing, help, output and prompts.
cb_library(ctl_cli
  SOURCES cli.c cli_dispatch.c cli_input.c cli_lines.c cli_output.c cli_table.c cli_wrap.c ctl_text.c ctl_time.c
  LINK cb_wire cb_sys cb_base PkgConfig::JANSSON)
