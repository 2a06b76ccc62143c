# A cluster's CA, and the bundles that it issues for hosts and people.
cb_library(ctl_pki SOURCES authority.c bundle.c files.c settings.c LINK cb_tls cb_sys cb_base)
