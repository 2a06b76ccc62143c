# The messages of proto/ as plain structs; protobuf-c encodes and decodes them.
cb_library(cb_wire
  SOURCES wire_arena.c wire_change.c wire_cluster.c wire_error.c wire_exchange.c wire_pack.c wire_table.c
          wire_admin.c wire_command.c wire_jobs.c wire_queue.c wire_queue_decode.c wire_queue_encode.c
  LINK cb_base
  PRIVATE cb_wire_pb)

# What protoc-c makes of them, compiled without our warnings. Linked by cb_wire alone: no other
# folder sees a generated header.
set(proto_dir ${CMAKE_SOURCE_DIR}/proto)
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated})
add_custom_command(
  OUTPUT ${generated}/queue.pb-c.c ${generated}/queue.pb-c.h
         ${generated}/cluster.pb-c.c ${generated}/cluster.pb-c.h
         ${generated}/jobs.pb-c.c ${generated}/jobs.pb-c.h
  COMMAND ${PROTOC_C} --c_out=${generated} --proto_path=${proto_dir} queue.proto cluster.proto jobs.proto
  DEPENDS ${proto_dir}/queue.proto ${proto_dir}/cluster.proto ${proto_dir}/jobs.proto
  VERBATIM)
add_library(cb_wire_pb STATIC ${generated}/queue.pb-c.c ${generated}/cluster.pb-c.c ${generated}/jobs.pb-c.c)
target_include_directories(cb_wire_pb SYSTEM PUBLIC ${generated})
target_link_libraries(cb_wire_pb PUBLIC PkgConfig::PROTOBUF_C)
