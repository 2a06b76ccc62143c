/* The directory that beanstalkd keeps with -b: files binlog.N of records (binlog_record.h).
 *
 * Owns:     a struct binlog maps the files, and keeps beanstalkd from starting on them.
 * Does not: change a directory that it reads.
 * Threads:  one.
 * Errors:   as archive.h. Corrupt and missing files are no error here: see binlog_is_partial.
 *           Records have no checksums, so a changed byte in a body is not seen. */
#ifndef CB_CTL_ARCHIVE_BINLOG_H
#define CB_CTL_ARCHIVE_BINLOG_H

#include "ctl/archive/archive.h"

struct binlog;

/* Replays the records. `damage` gets a line for each problem in a file, and for each job that is
 * left out. NULL: see `error`. */
struct binlog *binlog_open(const char *dir, struct cb_buf *damage, struct cb_buf *error);
/* Returns whether a file is corrupt or missing, so that jobs may be missing and deleted ones may be
 * back. What a killed beanstalkd leaves behind, such as a torn job, does not count. */
bool binlog_is_partial(const struct binlog *b);
/* Bodies may be larger than CB_JOB_SIZE_MAX. The ranks of buried jobs count from 1. */
CB_MUST_USE bool binlog_read(const struct binlog *b, uint64_t now_ns, struct archive_sink *sink);
void binlog_close(struct binlog *b);

/* `dir` is made if it is not there, and has no binlog yet. Pauses have no place in one. beanstalkd
 * continues with ids that are ARCHIVE_ID_GAP above the source's. */
struct archive_sink *binlog_sink(const char *dir, struct cb_buf *error);

#endif
