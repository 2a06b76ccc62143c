# What stands between streams and log; pure, so that a simulation runs exactly this.
cb_library(nd_proposer
  SOURCES proposer.c proposer_leader.c
    term/term.c term/term_background.c term/term_entry.c
    streams/streams.c streams/streams_attach.c streams/streams_flow.c streams/streams_receive.c
    streams/streams_send.c
    reads/reads.c reads/reads_answer.c reads/reads_confirm.c reads/reads_list.c
    sessions/sessions.c sessions/sessions_calls.c sessions/sessions_conns.c sessions/sessions_notes.c
    sessions/sessions_order.c sessions/sessions_queue.c
    settings/settings.c
    pipeline/pipeline.c pipeline/pipeline_pace.c
    prop_clock.c prop_context.c
  LINK nd_budget nd_entry nd_jsm cb_wire cb_base)
