cb_library(nd_node
  SOURCES node.c node_bootstrap.c node_change.c node_clock.c node_core.c node_digest.c node_http.c node_join.c
    node_health.c node_members.c node_peers.c node_reach.c node_ready.c
    node_identity.c node_twin.c
    node_space.c node_state.c node_status.c node_store.c node_stranger.c
  LINK nd_options nd_core cb_http nd_judge nd_members nd_metrics nd_upkeep nd_service nd_proposer nd_entry nd_jsm nd_store nd_replica nd_link cb_rpc cb_wire cb_sys cb_base
  PRIVATE PkgConfig::JANSSON PkgConfig::UV)
target_compile_definitions(nd_node PRIVATE CB_VERSION="${PROJECT_VERSION}")

cb_program(coolbeans-node SOURCES main.c LINK nd_node)
target_compile_definitions(coolbeans-node PRIVATE CB_VERSION="${PROJECT_VERSION}")
install(TARGETS coolbeans-node RUNTIME)
