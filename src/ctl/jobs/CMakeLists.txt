# Seeing and steering jobs: lists come from the leader, changes go through a proxy.
cb_library(ctl_jobs
  SOURCES ctl_job_command.c ctl_jobs_change.c ctl_jobs_list.c ctl_jobs_live.c ctl_json.c ctl_leader.c ctl_proxy.c
          ctl_queue.c ctl_queue_proxy.c ctl_text.c ctl_tubes.c
  LINK ctl_admin ctl_offline cb_rpc cb_wire cb_sys cb_base PkgConfig::JANSSON)
