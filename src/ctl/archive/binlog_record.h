/* A record of beanstalkd's binlog, version 7, as 64-bit little-endian machines write it. A file is
 * the version as a u32, then records, then perhaps zeros.
 *
 *     u32 length of the tube's name | the name | 80 bytes of numbers | the body with its CR LF
 *
 * A record without a name has no body either: it changes or deletes the job of an earlier one.
 * Owns:     nothing; a decoded job borrows from the bytes.
 * Threads:  any.
 * Source:   beanstalkd 1.10 to 1.13, file.c and struct Jobrec in dat.h. */
#ifndef CB_CTL_ARCHIVE_BINLOG_RECORD_H
#define CB_CTL_ARCHIVE_BINLOG_RECORD_H

#include <dirent.h>

#include "ctl/archive/archive.h"

#define BINLOG_VERSION 7
#define BINLOG_PREFIX "binlog."

enum binlog_record {
    BINLOG_NONE,
    BINLOG_JOB,
    BINLOG_BROKEN_JOB, /* its body does not end with CR LF */
    BINLOG_CHANGE,
    BINLOG_DELETE,
};

/* Takes one off the front of `bytes`, unless there is none. */
enum binlog_record binlog_record_decode(struct cb_span *bytes, struct archive_job *job);
/* Returns whether a broken job was torn, that is, zeros follow the part that was written. */
bool binlog_record_is_torn(const struct archive_job *job);
/* Returns whether `bytes`, of which only the first `used` may be non-zero, can be what remains of a
 * record whose writer was killed before it wrote the job's state. */
bool binlog_record_is_unfinished(struct cb_span bytes, size_t used);
void binlog_record_encode(const struct archive_job *job, struct cb_buf *out);
/* Appends the record that deletes the job `id`. */
void binlog_record_encode_delete(uint64_t id, struct cb_buf *out);
/* A filter for scandir: files of records. */
int binlog_record_is_file(const struct dirent *e);

#endif
