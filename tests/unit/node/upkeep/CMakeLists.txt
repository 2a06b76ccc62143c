# Its own open, statfs and posix_fallocate stand before libc's: a disk that is full, or cannot do all.
cb_test(test_upkeep_disk SOURCES test_upkeep_disk.c LINK nd_upkeep nd_store PRIVATE PkgConfig::UV)

cb_test(test_upkeep_anchor SOURCES test_upkeep_anchor.c LINK nd_upkeep PRIVATE PkgConfig::UV)
cb_test(test_upkeep_scrub SOURCES test_upkeep_scrub.c ../store/store_rig.c LINK nd_upkeep nd_store cb_test_store_mem)
