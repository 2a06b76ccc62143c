# The directory and the processes of a 'coolbeans dev' cluster.
cb_library(ctl_local SOURCES ctl_cluster.c ctl_process.c LINK cb_sys cb_base PRIVATE PkgConfig::JANSSON PkgConfig::UV)
