# CI has no time for the other groups. Most need a new cluster for each command.
foreach(group jobs policies)
  cb_system_test(${group} e2e SCRIPT every_command.py ARGS ${group})
endforeach()
foreach(group jobs policies schedules data maintenance members setup)
  cb_system_test(${group}_long long SCRIPT every_command.py TIMEOUT 3600 ARGS ${group} --rounds 15)
endforeach()
