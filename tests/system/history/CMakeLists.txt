cb_system_test(history short ARGS a_job_is_explained errors_never_fail_a_worker an_error_belongs_to_its_attempt)
cb_system_test(faults e2e SCRIPT history.py
  ARGS it_survives_failures a_broken_file_disturbs_nobody
       a_reset_cluster_shows_no_lost_job a_recovered_cluster_shows_no_lost_job
       answers_name_what_they_lack a_burst_and_a_stop_drop_nothing only_a_missing_keep_needs_confirmation)
cb_system_test(old_release long SCRIPT history.py RELEASES 2a020ae0 ARGS an_older_cluster_drops_errors)
cb_system_test(disks long)
cb_system_test(work e2e)
cb_system_test(work_output e2e)
cb_system_test(work_policy e2e)
cb_system_test(work_streams e2e)
