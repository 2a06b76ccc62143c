# What a node does for its own disk and port. Each module stands alone; none knows of the others or of the cluster.
cb_library(nd_upkeep
  SOURCES upkeep_anchor.c upkeep_bookmark.c upkeep_disk.c upkeep_memory.c upkeep_ready.c upkeep_room.c upkeep_scrub.c
  LINK nd_loop cb_metrics nd_datadir nd_store nd_log cb_sys cb_base
  PRIVATE cb_rpc PkgConfig::UV)
