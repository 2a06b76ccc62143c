# The durable state of a node. LMDB is behind it: only files of this folder include lmdb.h.
cb_library(nd_store
  SOURCES store.c store_batch.c store_bulk.c store_dir.c store_dump.c store_env.c store_env_gate.c store_env_read.c
          store_env_room.c          store_env_walk.c store_env_write.c store_guard.c store_lmdb.c store_locks.c store_owner.c
          store_lmdb_state.c store_free.c store_meta.c store_page.c store_pages.c store_result.c store_scrub.c store_recover.c store_writer.c
          store_cleaner.c store_compaction.c store_env_value.c store_ahead.c store_salvage.c
  LINK cb_base cb_sys
  PRIVATE cb_lmdb Threads::Threads)
