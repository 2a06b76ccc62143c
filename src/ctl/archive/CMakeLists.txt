# Jobs at rest: the backup file and beanstalkd's binlog.
cb_library(ctl_archive
  SOURCES archive.c archive_file.c binlog_read.c binlog_record.c binlog_write.c draft.c
          kick_order.c overdue.c scope.c
  LINK cb_base cb_sys
  PRIVATE PkgConfig::ZLIB)
target_compile_definitions(ctl_archive PRIVATE CB_VERSION="${PROJECT_VERSION}")
