# The gRPC services Jobs and Admin: listings and operations for the command line and the dashboard.
cb_library(nd_jobs
  SOURCES jobs.c jobs_admin.c jobs_audit.c jobs_hosts.c jobs_namespaces.c jobs_page.c jobs_scope.c jobs_words.c
  LINK nd_proposer nd_tubes nd_jsm cb_rpc cb_wire cb_base)
