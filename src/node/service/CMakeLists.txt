# The node's gRPC side: streams of proxies for the proposer, questions about the node.
cb_library(nd_service
  SOURCES service.c service_cluster.c service_dial.c service_queue.c service_watch.c service_whose.c
          service_hold.c service_reflection.c
  LINK nd_peers nd_proposer cb_wire cb_rpc cb_sys cb_base)

# The descriptors that server reflection returns.
file(GLOB protos ${CMAKE_SOURCE_DIR}/proto/*.proto)
add_custom_command(OUTPUT descriptors.pb
  COMMAND ${PROTOC} --descriptor_set_out=descriptors.pb --proto_path=${CMAKE_SOURCE_DIR}/proto ${protos}
  DEPENDS ${protos}
  VERBATIM)
target_sources(nd_service PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/descriptors.pb)
target_compile_options(nd_service PRIVATE "--embed-dir=${CMAKE_CURRENT_BINARY_DIR}")
