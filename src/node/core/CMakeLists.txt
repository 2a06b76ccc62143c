# A member without its surroundings, so that a simulation runs exactly this. It names replica.h
# alone: which raft_io lies below is its user's choice.
cb_library(nd_core
  SOURCES core.c core_bodies.c core_copy.c core_digest.c core_install.c core_level.c core_schedules.c
    core_log.c core_space.c core_flush.c core_word.c core_budget.c core_compact.c core_monitor.c core_stall.c
    core_pace.c
  LINK nd_budget nd_handover nd_proposer nd_scheduler nd_entry nd_jsm nd_store nd_replica cb_wire cb_sys cb_base)
