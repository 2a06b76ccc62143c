# What Prometheus reads of a node: what it tells of itself, and what the job machine has to tell.
cb_library(nd_metrics SOURCES metrics_jobs.c metrics_limits.c metrics_namespaces.c metrics_node.c metrics_policies.c metrics_schedules.c metrics_tubes.c
  LINK nd_tubes nd_jsm cb_diagnosis cb_metrics cb_wire cb_base)
