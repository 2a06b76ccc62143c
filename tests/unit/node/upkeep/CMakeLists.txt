# Its own open and posix_fallocate stand before libc's: a disk that is full, or cannot do all.
cb_test(test_upkeep_disk SOURCES test_upkeep_disk.c LINK nd_upkeep nd_store PRIVATE PkgConfig::UV)

cb_test(test_upkeep_anchor SOURCES test_upkeep_anchor.c LINK nd_upkeep PRIVATE PkgConfig::UV)

cb_test(test_upkeep_selfcheck SOURCES test_upkeep_selfcheck.c LINK nd_upkeep PRIVATE PkgConfig::UV)
# As in unit/common/rpc: gRPC's own threads are without instrumentation.
set_tests_properties(test_upkeep_selfcheck PROPERTIES
  ENVIRONMENT "TSAN_OPTIONS=suppressions=${CMAKE_SOURCE_DIR}/tests/tsan.supp")
