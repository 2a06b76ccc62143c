/* Reads jobs from a running beanstalkd without changing them.
 *
 * Owns:     the jobs' bodies, until the next read or batch_fini.
 * Threads:  one.
 * Errors:   false, with the connection's error. */
#ifndef CB_CTL_CMD_MIGRATE_BATCH_H
#define CB_CTL_CMD_MIGRATE_BATCH_H

#include "common/beanstalk/beanstalk.h"
#include "ctl/archive/archive.h"

/* Limits the ids of one read, so that the list of its jobs fits into a source's note. */
#define BATCH_MAX 256

/* Starts zeroed. */
struct batch {
    struct archive_job jobs[BATCH_MAX]; /* by id */
    uint32_t n;
    char tubes[BATCH_MAX][CB_TUBE_NAME_MAX + 1];
    struct cb_buf bodies[BATCH_MAX];
};

void batch_fini(struct batch *b);
/* Reads everything except the bodies of those jobs that have one of `n_ids` ids from `first_id`. */
CB_MUST_USE bool
batch_read_stats(struct batch *b, struct beanstalk *old, uint64_t first_id, uint32_t n_ids);
/* Reads the bodies. Drops the jobs that are gone, and the last ones if the bodies are large. */
CB_MUST_USE bool batch_read_bodies(struct batch *b, struct beanstalk *old);

#endif
