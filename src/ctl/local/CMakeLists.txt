# The directories and processes of 'coolbeans dev' and 'coolbeans serve'.
cb_library(ctl_local SOURCES ctl_args.c ctl_cluster.c ctl_net.c ctl_process.c ctl_served.c
  LINK cb_sys cb_base PRIVATE PkgConfig::JANSSON PkgConfig::UV)
