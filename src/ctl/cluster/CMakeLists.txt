# A cluster's CA, the bundles that it makes for hosts and people, and their installation.
cb_library(ctl_bundles
  SOURCES authority.c bundle.c cluster.c files.c install.c install_units.c settings.c
  LINK cb_tls cb_sys cb_base)
