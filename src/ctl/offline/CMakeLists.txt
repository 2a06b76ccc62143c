# A node's state outside of a running node: as it travels, and as it lies in a data directory.
cb_library(ctl_offline
  SOURCES census.c dump.c machine.c pages.c place.c readdress.c salvage.c salvage_state.c seed.c survivor.c
  LINK ctl_archive nd_datadir nd_jobs nd_members nd_roster nd_replica nd_store nd_upkeep nd_entry nd_jsm cb_sys cb_base)
target_compile_definitions(ctl_offline PRIVATE CB_VERSION="${PROJECT_VERSION}")
