# The only folder that includes libraft's headers.
cb_library(nd_replica
  SOURCES replica.c replica_alone.c replica_apply.c replica_behind.c replica_confirm.c replica_disk.c replica_frame.c
    replica_gone.c replica_guard_recv.c replica_guard_send.c replica_history.c
    replica_members.c replica_net.c
    replica_propose.c replica_snapshot.c replica_status.c replica_threshold.c replica_uv.c
    replica_offline.c replica_private.c replica_vote.c replica_voteless.c replica_wire.c
  LINK nd_timeline nd_log nd_link cb_base cb_sys
  PRIVATE PkgConfig::RAFT PkgConfig::UV)
