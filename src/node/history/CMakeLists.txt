# The history of jobs: a local SQLite database on its own thread, outside the replicated state.
cb_library(nd_history
  SOURCES history.c history_batch.c history_clock.c history_collector.c history_db.c history_keeps.c history_query.c
          history_record.c history_state.c history_task.c history_upkeep.c
  LINK nd_core nd_jsm cb_rpc cb_wire cb_sys cb_base
  PRIVATE PkgConfig::SQLITE PkgConfig::UV)
