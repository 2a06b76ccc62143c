# The messages of proto/ as plain structs; protobuf-c encodes and decodes them.
cb_library(cb_wire
  SOURCES wire_arena.c wire_change.c wire_cluster.c wire_error.c wire_exchange.c wire_pack.c wire_table.c
          wire_admin.c wire_command.c wire_history.c wire_jobs.c wire_schedules.c wire_queue.c wire_queue_decode.c wire_queue_encode.c
          wire_namespaces.c wire_standard.c wire_workers.c
  LINK cb_base
  PRIVATE cb_wire_pb)

# What protoc-c makes of them, compiled without our warnings. Linked by cb_wire alone: no other
# folder sees a generated header.
set(proto_dir ${CMAKE_SOURCE_DIR}/proto)
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated})
set(protos ${proto_dir}/queue.proto ${proto_dir}/cluster.proto ${proto_dir}/jobs.proto
           ${CMAKE_CURRENT_SOURCE_DIR}/standard.proto)
list(TRANSFORM protos REPLACE "^.*/(.*)proto$" "${generated}/\\1pb-c.c" OUTPUT_VARIABLE sources)
list(TRANSFORM sources REPLACE "c$" "h" OUTPUT_VARIABLE headers)
add_custom_command(OUTPUT ${sources} ${headers}
  COMMAND ${PROTOC} --plugin=${PROTOC_GEN_C} --c_out=${generated}
    -I${proto_dir} -I${CMAKE_CURRENT_SOURCE_DIR} ${protos}
  DEPENDS ${protos}
  VERBATIM)
add_library(cb_wire_pb STATIC ${sources})
target_include_directories(cb_wire_pb SYSTEM PUBLIC ${generated})
target_link_libraries(cb_wire_pb PUBLIC PkgConfig::PROTOBUF_C)
