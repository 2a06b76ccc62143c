# Load generators and micro benchmarks; docs/reference/performance.md says how they are run.
cb_program(bench_jsm SOURCES bench_jsm.c LINK nd_jsm cb_base)
cb_program(bench_apply SOURCES bench_apply.c LINK cb_test_jsm_driver nd_jsm cb_base)
cb_program(bench_groups SOURCES bench_groups.c LINK cb_test_jsm_driver nd_jsm cb_base)
cb_program(bench_wire SOURCES bench_wire.c LINK cb_wire)
cb_program(redis_load SOURCES redis_load.c LINK ctl_bench)
cb_program(waitaof_load SOURCES redis_load.c LINK ctl_bench)
target_compile_definitions(waitaof_load PRIVATE WAITAOF)
cb_program(nats_load SOURCES nats_load.c LINK ctl_bench)
cb_program(rabbit_load SOURCES rabbit_load.c LINK ctl_bench)
cb_program(etcd_load SOURCES etcd_load.c LINK ctl_bench)
cb_program(no_io_uring SOURCES no_io_uring.c)
set_target_properties(no_io_uring bench_jsm bench_apply bench_groups bench_wire redis_load waitaof_load nats_load rabbit_load etcd_load
  PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)
add_library(small_map MODULE small_map.c)
set_target_properties(small_map PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)
target_link_libraries(small_map PRIVATE ${CMAKE_DL_LIBS} cb_warnings)

# Daemons that count what they copy and hash. A sanitizer has a memcpy of its own.
if(NOT CB_SANITIZE)
  set_source_files_properties(passes.c PROPERTIES COMPILE_OPTIONS -fno-builtin)
  cb_program(passes_node SOURCES passes.c ${CMAKE_SOURCE_DIR}/src/node/main.c LINK nd_node cb_version)
  cb_program(passes_proxy SOURCES passes.c ${CMAKE_SOURCE_DIR}/src/proxy/main.c LINK px_proxy cb_version)
  foreach(daemon node proxy)
    target_link_options(passes_${daemon} PRIVATE -Wl,--wrap=cb_hash,--wrap=cb_hash_seeded,--wrap=cb_hash_pieces)
    set_target_properties(passes_${daemon} PROPERTIES OUTPUT_NAME coolbeans-${daemon}
      RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench/passes)
  endforeach()
endif()
