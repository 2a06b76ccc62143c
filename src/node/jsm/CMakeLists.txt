# The job state machine: pure (tests/lint/purity.sh).
cb_library(nd_jsm
  SOURCES jsm.c jsm_session.c jsm_conn.c jsm_tube.c jsm_namespace.c jsm_job.c jsm_body.c jsm_reserve.c jsm_due.c jsm_ops.c
          jsm_read.c jsm_record.c jsm_load.c jsm_load_job.c jsm_load_work.c jsm_row.c jsm_salvage.c jsm_lazy.c jsm_splice.c jsm_handback.c
          jsm_limits.c jsm_list.c jsm_catalog.c jsm_seed.c jsm_requeue.c jsm_operator.c jsm_source.c jsm_schedule.c
          jsm_expiry.c jsm_extras.c jsm_gate.c jsm_policy.c jsm_put.c jsm_resend.c jsm_standby.c jsm_unique.c jsm_window.c
          jsm_activity.c jsm_failure.c jsm_idset.c jsm_origin.c jsm_workers.c
          jsm_group.c jsm_group_read.c jsm_group_record.c jsm_group_turn.c
  LINK cb_base)
