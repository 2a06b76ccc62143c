# The session engine: events in, actions out; no socket, no clock (design D3).
cb_library(px_engine
  SOURCES engine.c
    client/client.c client/client_abandoned.c client/client_ahead.c client/client_command.c
    client/client_grant.c client/client_handover.c client/client_jobs.c client/client_namespace.c
    client/client_overtake.c client/client_reply.c client/client_route.c client/client_slot.c
    client/client_stats.c client/client_tubes.c client/clients.c
    delivery/delivery_guard.c delivery/delivery_replies.c
    session/session.c session/session_conns.c session/session_gap.c session/session_level.c
    session/session_reads.c session/session_requests.c session/session_send.c
    leader/leader_cluster.c leader/leader_nodes.c leader/leader_reset.c leader/leader_stream.c
    leader/leader_reach.c leader/leader_watch.c
  LINK px_protocol cb_wire cb_base)
