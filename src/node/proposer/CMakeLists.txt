# What stands between streams and log; pure, so that a simulation runs exactly this.
cb_library(nd_proposer
  SOURCES prop_attach.c prop_batch.c prop_body.c prop_call.c prop_clock.c prop_confirm.c prop_conns.c prop_delay.c
          prop_refuse.c prop_level.c prop_list.c prop_notes.c prop_order.c prop_quota.c prop_read.c prop_send.c prop_session.c prop_stream.c prop_ticket.c
          prop_flow.c prop_pace.c proposer.c
  LINK nd_budget nd_entry nd_jsm cb_wire cb_base)
