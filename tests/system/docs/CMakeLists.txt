cb_program(parse_command SOURCES parse_command.c LINK ctl_commands cb_version)
set_target_properties(parse_command PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

cb_system_test(command_lines e2e)
cb_system_test(generated e2e)
cb_system_test(installed short)
cb_system_test(reference e2e)
cb_system_test(json_keys e2e)
cb_system_test(developers e2e)
cb_system_test(quick_start e2e)
cb_system_test(built_site long)

# cb_manual_on_hosts(NAME HOST...) runs NAME.py on hosts that have their own systemd.
function(cb_manual_on_hosts name)
  cb_add_test(docs_on_hosts_${name} long 1800 ${CMAKE_CURRENT_SOURCE_DIR}/hosts.sh ${CMAKE_BINARY_DIR} ${name} ${ARGN})
  set_tests_properties(docs_on_hosts_${name} PROPERTIES RESOURCE_LOCK "cluster;cmake_install")
endfunction()

cb_manual_on_hosts(operations a b c d e)
cb_manual_on_hosts(rollback a b c)
cb_manual_on_hosts(backup a b c)
cb_manual_on_hosts(recovery a b c)
cb_manual_on_hosts(migration a)
cb_manual_on_hosts(from_source a b c)
