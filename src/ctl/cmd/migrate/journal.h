/* The list of the last batch's jobs. The cluster stores it as the source's note, together with the
 * batch's first job. After a crash it shows which jobs are on both servers.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   a note of another version is refused. */
#ifndef CB_CTL_CMD_MIGRATE_JOURNAL_H
#define CB_CTL_CMD_MIGRATE_JOURNAL_H

#include "ctl/client/ctl_load.h"
#include "ctl/cmd/migrate/batch.h"

struct journal {
    uint64_t instance; /* of beanstalkd */
    uint64_t first;    /* the position of the first job */
    uint64_t written_s;
    uint32_t n;
    uint64_t ids[BATCH_MAX];
    uint32_t digests[BATCH_MAX];
};

/* Sets the list of `j` to the jobs of `b`. */
void journal_list(struct journal *j, const struct batch *b);
void journal_encode(const struct journal *j, struct cb_buf *out);
/* Reads the record's note, and keeps the jobs that are loaded and may still be on beanstalkd. */
CB_MUST_USE bool journal_read_pending(struct journal *j, const struct ctl_source *record);
/* Returns whether `job`, which a restarted beanstalkd has under ids[i], is still the same job. */
bool journal_is_same_job(const struct journal *j, uint32_t i, const struct archive_job *job);

#endif
