cb_system_test(restart short)
cb_system_test(restart_proxy short)
cb_system_test(state short)
cb_system_test(restart_long long SCRIPT restart.py ARGS --long --idle 10000 --restarts 50)
