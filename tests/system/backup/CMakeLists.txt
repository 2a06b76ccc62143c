cb_system_test(backup short)
cb_system_test(import_large long SCRIPT backup.py ARGS --jobs 100000 from_beanstalkd_and_back)
cb_system_test(under_load long TIMEOUT 900)
cb_system_test(once long)
cb_system_test(binlogs short)
cb_system_test(binlogs_200 long SCRIPT binlogs.py TIMEOUT 1800 ARGS --binlogs 200)
cb_system_test(through_proxy e2e
  ARGS without_a_certificate a_put_that_a_deleted_job_absorbs_is_an_error policies_lose_no_restored_job
       with_unreachable_nodes)
cb_system_test(through_proxy_stalled long SCRIPT through_proxy.py ARGS a_stalled_node_is_no_reason)
cb_system_test(old_member long RELEASES 4865a57)
cb_system_test(policies e2e
  ARGS they_survive_every_copy the_clusters_patterns_stay overdue_jobs_need_a_confirmation
       a_new_cluster_keeps_dead_letters_that_expire_spares)
cb_system_test(policies_old long SCRIPT policies.py RELEASES 4865a57
  ARGS the_last_release_reads_a_backup_without_them a_full_rollback_keeps_ids)
cb_system_test(recover e2e)
cb_system_test(recover_kills long SCRIPT recover.py TIMEOUT 1200
  ARGS --kills 50 repeating_or_killing_it_loses_nothing)
cb_system_test(salvage e2e)
cb_system_test(supplier e2e)
