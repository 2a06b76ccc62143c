# Keeping a cluster running: what is wrong with it, and stops that clients do not notice.
cb_library(ctl_doctor
  SOURCES doctor.c doctor_facts.c doctor_judge.c doctor_print.c doctor_rolling.c doctor_stop.c
  LINK ctl_admin cb_wire cb_sys cb_base
  PRIVATE PkgConfig::JANSSON PkgConfig::UV)
