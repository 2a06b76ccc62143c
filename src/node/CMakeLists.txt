cb_library(nd_node SOURCES node.c node_service.c
  LINK nd_options nd_report nd_history nd_jobs nd_service nd_members nd_upkeep nd_datadir nd_loop nd_core nd_replica
  PRIVATE PkgConfig::UV)
target_compile_definitions(nd_node PRIVATE CB_VERSION="${PROJECT_VERSION}")

cb_program(coolbeans-node SOURCES main.c LINK nd_node cb_version)
set_target_properties(coolbeans-node PROPERTIES CB_WHOLE_PROGRAM ON)
install(TARGETS coolbeans-node RUNTIME)
