# The commands backup, verify, restore, import, export and recover.
cb_library(ctl_backup
  SOURCES backup_in.c backup_out.c backup_recover.c backup_run.c fetch.c fill.c tally.c
  LINK ctl_offline ctl_archive ctl_jobs ctl_admin cb_rpc cb_wire cb_sys cb_base
  PRIVATE PkgConfig::UV)
