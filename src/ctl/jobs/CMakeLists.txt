# Operations on jobs, for the commands and the dashboard.
cb_library(ctl_jobs
  SOURCES ctl_action.c ctl_body.c ctl_diagnosis_text.c ctl_failure.c ctl_filter.c ctl_groups.c ctl_history.c ctl_hosts.c ctl_json.c ctl_namespaces.c ctl_overdue.c ctl_payload.c ctl_queue.c ctl_queue_nodes.c ctl_queue_older.c ctl_queue_proxy.c ctl_record.c ctl_schedules.c ctl_tubes.c ctl_usage.c
          history_loss.c history_members.c history_merge.c jobs_action.c jobs_change.c jobs_move.c jobs_pause_group.c jobs_pause_pattern.c pause_escape.c pause_loss.c
  LINK ctl_client ctl_offline cb_calendar cb_diagnosis PkgConfig::NETTLE)
