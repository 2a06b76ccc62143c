# The session engine: events in, actions out; no socket, no clock (design D3).
cb_library(px_engine
  SOURCES engine.c engine_abandoned.c engine_ahead.c engine_answer.c engine_client.c engine_cluster.c engine_command.c engine_conns.c engine_link.c engine_nodes.c
          engine_error.c engine_gap.c engine_grant.c engine_note.c engine_handover.c engine_history.c engine_jobs.c engine_late.c engine_namespace.c engine_overtake.c engine_queue.c engine_receipt.c engine_report.c engine_send.c engine_session.c engine_stats.c engine_tubes.c engine_watch.c
  LINK px_protocol cb_wire cb_base)
