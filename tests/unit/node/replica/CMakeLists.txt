# The fake disks and network are compiled into each test: struct raft_io is libraft's, and only the
# replica and its tests see libraft's headers.
set(fake replica_harness.c ${CB_TESTS_DIR}/support/fake_raft_io.c
  ${CB_TESTS_DIR}/support/fake_raft_disk.c ${CB_TESTS_DIR}/support/fake_raft_net.c
  ${CB_TESTS_DIR}/support/fake_log_disk.c)
set(link nd_replica nd_log cb_sys cb_base)

cb_test(test_replica_frame SOURCES test_replica_frame.c LINK ${link})
foreach(name test_replica test_replica_gone test_replica_guards test_replica_disk test_replica_snapshot
  test_replica_members test_replica_confirm test_replica_status)
  cb_test(${name} SOURCES ${name}.c ${fake} LINK ${link} PRIVATE PkgConfig::RAFT)
endforeach()
cb_test(test_replica_vote SOURCES test_replica_vote.c ${fake} LINK ${link} PRIVATE PkgConfig::RAFT TIMEOUT 300)
foreach(name test_replica_history test_replica_state_ahead)
  cb_test(${name} SOURCES ${name}.c reset_rig.c ${fake} LINK ${link} PRIVATE PkgConfig::RAFT)
endforeach()
cb_test(test_replica_uv SOURCES test_replica_uv.c stranger.c LINK ${link} PRIVATE PkgConfig::UV)
cb_test(test_replica_wire SOURCES test_replica_wire.c wire_messages.c LINK ${link} PRIVATE PkgConfig::RAFT)
cb_test(test_replica_net SOURCES test_replica_net.c wire_messages.c LINK ${link}
  PRIVATE PkgConfig::RAFT PkgConfig::UV)
