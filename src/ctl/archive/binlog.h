/* The directory that beanstalkd keeps with -b: files binlog.N of records (binlog_record.h).
 *
 * Owns:     a struct binlog maps the files, and keeps beanstalkd from starting on them.
 * Does not: change a directory that it reads.
 * Threads:  one.
 * Errors:   as archive.h. Damage is no error: the rest of that file is left out, as beanstalkd
 *           does. Records have no checksums, so a changed byte in a body is not seen. */
#ifndef CB_CTL_ARCHIVE_BINLOG_H
#define CB_CTL_ARCHIVE_BINLOG_H

#include "ctl/archive/archive.h"

struct binlog;

/* Replays the records. `damage` gets a line for each file that was not read to its end. NULL: see
 * `error`. */
struct binlog *binlog_open(const char *dir, struct cb_buf *damage, struct cb_buf *error);
CB_MUST_USE bool binlog_read(const struct binlog *b, uint64_t now_ns, struct archive_sink *sink);
void binlog_close(struct binlog *b);

/* `dir` is made if it is not there, and has no binlog yet. Pauses have no place in one. */
struct archive_sink *binlog_sink(const char *dir, struct cb_buf *error);

#endif
