# The node's gRPC side: streams of proxies for the proposer, questions about the node.
cb_library(nd_service
  SOURCES service.c service_cluster.c service_dial.c service_queue.c service_watch.c service_whose.c
          service_hold.c service_reflection.c
  LINK nd_peers nd_proposer cb_wire cb_rpc cb_sys cb_base)

# The descriptors that server reflection returns.
file(GLOB protos ${CMAKE_SOURCE_DIR}/proto/*.proto)
add_custom_command(OUTPUT descriptors.c
  COMMAND ${PROTOC} --descriptor_set_out=descriptors.pb --proto_path=${CMAKE_SOURCE_DIR}/proto ${protos}
  COMMAND ${CMAKE_COMMAND} -P ${CMAKE_CURRENT_SOURCE_DIR}/descriptors.cmake
  DEPENDS ${protos} descriptors.cmake
  VERBATIM)
add_library(nd_service_descriptors STATIC ${CMAKE_CURRENT_BINARY_DIR}/descriptors.c)
target_link_libraries(nd_service PRIVATE nd_service_descriptors)
