# The same scripts against Debian's beanstalkd and a three-node cluster, replies compared.

# cb_differential(NAME LABEL TIMEOUT ARGUMENTS...)
function(cb_differential name label timeout)
  cb_add_test(${name} ${label} ${timeout} ${CB_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/differential.py
    --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${ARGN})
endfunction()

cb_differential(differential_self unit 120 --self-test)
cb_differential(differential differential 600 --scenarios --seeds 40)
cb_differential(differential_namespace differential 600 --namespace --seeds 10)
cb_differential(differential_namespace_long long 3000 --namespace --scenarios --seeds 500)
cb_differential(differential_long long 3000 --start 40 --seeds 3000)
