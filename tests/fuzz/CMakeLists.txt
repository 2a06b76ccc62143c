# libFuzzer programs, one fuzz_*.c each. The preset `fuzz` links them, and scripts/hunt runs them.
cb_fuzz(fuzz_entry SOURCES fuzz_entry.c LINK nd_entry cb_test_jsm_check)
cb_fuzz(fuzz_bs_parse
  SOURCES fuzz_bs_parse.c ../unit/proxy/protocol/transcript.c
  LINK px_protocol)
cb_fuzz(fuzz_wire SOURCES fuzz_wire.c LINK cb_wire)
cb_fuzz(fuzz_link_frame SOURCES fuzz_link_frame.c LINK nd_link_frame)
cb_fuzz(fuzz_raft_message SOURCES fuzz_raft_message.c LINK nd_replica PRIVATE PkgConfig::RAFT)
cb_fuzz(fuzz_log SOURCES fuzz_log.c ../support/fake_log_disk.c LINK nd_log)
cb_fuzz(fuzz_state_records SOURCES fuzz_state_records.c LINK nd_jsm nd_store cb_test_jsm_check)
cb_fuzz(fuzz_store SOURCES fuzz_store.c LINK nd_store PRIVATE cb_lmdb)
cb_fuzz(fuzz_backup SOURCES fuzz_backup.c LINK ctl_archive PRIVATE PkgConfig::ZLIB)
cb_fuzz(fuzz_binlog SOURCES fuzz_binlog.c LINK ctl_archive)
cb_fuzz(fuzz_json_path SOURCES fuzz_json_path.c LINK cb_base)
cb_fuzz(fuzz_calendar SOURCES fuzz_calendar.c LINK cb_calendar)
cb_fuzz(fuzz_revocation SOURCES fuzz_revocation.c LINK cb_tls)
# Single files, because their libraries would bring the whole tool into this build.
set(ctl ${CMAKE_SOURCE_DIR}/src/ctl)
cb_fuzz(fuzz_typed
  SOURCES fuzz_typed.c ${ctl}/cli/ctl_text.c ${ctl}/cli/ctl_time.c ${ctl}/client/ctl_policy_draft.c
          ${ctl}/client/ctl_policy_path.c
          ${ctl}/client/ctl_policy_text.c ${ctl}/cmd/schedule/placeholders.c ${ctl}/cmd/schedule/words.c
          ${ctl}/dashboard/server/dashboard_error.c ${ctl}/jobs/ctl_body.c ${ctl}/jobs/ctl_filter.c ${ctl}/jobs/ctl_payload.c
  LINK cb_base cb_sys PRIVATE PkgConfig::JANSSON)
cb_fuzz(fuzz_work_link
  SOURCES fuzz_work_link.c ${ctl}/cmd/work/work_link.c ${ctl}/cmd/work/work_slot.c LINK cb_beanstalk)
