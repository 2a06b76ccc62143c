# Layer 0: no I/O, no clock, no globals.
cb_library(cb_base
  SOURCES cb_assert.c cb_stderr.c cb_mem.c cb_account.c cb_buf.c cb_heap.c cb_map.c cb_pool.c cb_hash.c cb_rng.c cb_bytes.c
          cb_tube_name.c cb_namespace.c cb_caps.c cb_command.c cb_op.c cb_stats.c cb_tags.c cb_condition.c cb_extras.c cb_json_path.c
          cb_policy.c cb_group.c cb_sha256.c cb_tube_list.c cb_typo.c cb_hash_avx2.c cb_cron.c cb_date.c cb_duration.c cb_schedule.c
  PRIVATE PkgConfig::NETTLE)
target_include_directories(cb_base SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})
# gcc unrolls XXH3's inner loop only so, and it then hashes a body twice as fast.
if(NOT CB_SANITIZE) # the instrumented loops would take longer to compile than any other file
  set_source_files_properties(cb_hash.c cb_hash_avx2.c PROPERTIES COMPILE_OPTIONS -O3)
endif()
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64 AND CMAKE_SIZEOF_VOID_P EQUAL 8)
  set_property(SOURCE cb_hash_avx2.c APPEND PROPERTY COMPILE_OPTIONS -mavx2 -fno-lto)
endif()
