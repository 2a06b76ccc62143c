# Finds nodes and calls them, shows and changes members, and runs local clusters for development.
cb_library(ctl_admin
  SOURCES ctl_call.c ctl_change.c ctl_cluster.c ctl_process.c ctl_status.c ctl_status_judge.c ctl_status_table.c ctl_dev.c ctl_dev_start.c
          ctl_dev_control.c ctl_compact.c ctl_look.c ctl_members.c ctl_net.c ctl_operate.c ctl_targets.c
  LINK ctl_bundles cb_rpc cb_wire cb_sys cb_base
  PRIVATE PkgConfig::JANSSON PkgConfig::UV)
