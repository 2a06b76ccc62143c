# Time zones, and the due times of schedules.
cb_library(cb_calendar SOURCES calendar.c zone.c zone_files.c LINK cb_sys cb_base)
