# Load generators and micro benchmarks; docs/PERFORMANCE.md says how they are run.
cb_program(bench_jsm SOURCES bench_jsm.c LINK nd_jsm cb_base)
cb_program(bench_apply SOURCES bench_apply.c LINK nd_jsm cb_base)
cb_program(bench_wire SOURCES bench_wire.c LINK cb_wire)
cb_program(redis_load SOURCES redis_load.c LINK ctl_bench)
cb_program(nats_load SOURCES nats_load.c LINK ctl_bench)
cb_program(rabbit_load SOURCES rabbit_load.c LINK ctl_bench)
set_target_properties(bench_jsm bench_apply bench_wire redis_load nats_load rabbit_load PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)
