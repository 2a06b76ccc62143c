/* The backup file. It holds jobs, not a node's records, so it does not change when those do.
 *
 * Owns:     one part at a time; not the stream.
 * Threads:  one.
 * Errors:   as archive.h. Damage is named with its part and its bytes.
 * Source:   docs/read_backup.py describes the format, and reads it. */
#ifndef CB_CTL_ARCHIVE_ARCHIVE_FILE_H
#define CB_CTL_ARCHIVE_ARCHIVE_FILE_H

#include <stdio.h>

#include "ctl/archive/archive.h"

/* `name` is for messages. */
struct archive_sink *archive_file_sink(FILE *out, const char *name, struct cb_buf *error);
/* Makes that sink write format 1, without policies, schedules, caps, extras and groups' pauses. */
void archive_file_omit_policies(struct archive_sink *s);
/* Each part is checked before the sink sees it; that none is missing is known only at the end. */
CB_MUST_USE bool
archive_file_read(FILE *in, const char *name, struct archive_sink *sink, struct cb_buf *error);

/* Reads a file in the same way, and can then read single bodies again. */
struct archive_reader;

struct archive_reader *archive_reader_create(FILE *in, const char *name, struct cb_buf *error);
void archive_reader_destroy(struct archive_reader *a);
CB_MUST_USE bool archive_reader_read(struct archive_reader *a, struct archive_sink *sink);
/* Returns whether the read has failed on something that a later release may have written. */
bool archive_reader_needs_later_release(const struct archive_reader *a);
/* Sets `out` to the body of a job that the sink has got, which is borrowed until the next call. */
CB_MUST_USE bool
archive_reader_body(struct archive_reader *a, uint64_t id, size_t len, struct cb_span *out);

#endif
