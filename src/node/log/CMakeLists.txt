cb_library(nd_log
  SOURCES log.c log_aio.c log_error.c log_files.c log_old.c log_open.c log_read.c log_record.c
          log_replay.c log_salvage.c log_scrub.c log_uv.c log_vote.c
  LINK cb_base cb_sys
  PRIVATE nd_loop PkgConfig::UV Threads::Threads)
