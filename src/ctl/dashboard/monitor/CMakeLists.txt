# What the dashboard remembers of the cluster: the overview, the graphs and the events.
file(GLOB sources CONFIGURE_DEPENDS *.c)
cb_library(ctl_dashboard_monitor SOURCES ${sources} LINK ctl_client ctl_jobs)
