/* A running beanstalkd as the source of a migration. The proxy and `coolbeans migrate` must agree
 * on its identity and on how a held tube is marked, so both use this module.
 *
 * Owns:     nothing.
 * Threads:  those of the connection.
 * Errors:   as in beanstalk.h. */
#ifndef CB_COMMON_BEANSTALK_BEANSTALK_SOURCE_H
#define CB_COMMON_BEANSTALK_BEANSTALK_SOURCE_H

#include "common/beanstalk/beanstalk.h"

/* The migration's own tube on beanstalkd. It holds the id probe, and watching it is a lock. */
#define BEANSTALK_OWN_TUBE "coolbeans-migrate"
/* Added to an id of beanstalkd that is not reserved in the cluster. The sum is easy to read, and
 * exact in languages that store numbers as doubles. */
#define BEANSTALK_ID_OFFSET UINT64_C(1000000000000)
/* Operators are warned when beanstalkd has fewer reserved ids left than this. */
#define BEANSTALK_IDS_LOW 1000000

struct beanstalk_source {
    uint64_t id;       /* a digest of the host name and the port; never 0 */
    uint64_t instance; /* changes when beanstalkd restarts */
    bool has_binlog;
    uint64_t uptime_s;
    uint64_t ready, reserved, delayed, buried;
    /* Counters since beanstalkd started. `puts` includes refused puts, which also use up an id. */
    uint64_t total_jobs, puts, deletes, pauses;
};

/* Reads `stats`. */
CB_MUST_USE bool beanstalk_source_read(struct beanstalk *p, struct beanstalk_source *out);

static inline uint64_t beanstalk_source_jobs(const struct beanstalk_source *s)
{
    return s->ready + s->reserved + s->delayed + s->buried;
}

/* Finds `*base`, such that no id exceeds base + puts until beanstalkd restarts. With a binlog this
 * puts and deletes a job, because `stats` does not show the next id. Returns false, with the
 * connection still open, if beanstalkd refuses that put. */
CB_MUST_USE bool beanstalk_source_find_id_base(struct beanstalk *p,
                                               const struct beanstalk_source *s,
                                               uint64_t *base);
/* Deletes probes that a killed process has left. Changes the used tube. */
CB_MUST_USE bool beanstalk_source_delete_probes(struct beanstalk *p);

/* A tube is *held* while its jobs are moved: it is paused for decades, so that no worker reserves a
 * job that is already in the cluster. The length of that pause encodes the tube's real pause. */

/* Returns the argument of pause-tube that holds a tube whose real pause has `left_s` left. */
uint32_t beanstalk_hold_seconds(uint64_t left_s);
/* These two read the last reply to stats-tube. */
bool beanstalk_is_held(const struct beanstalk *p);
/* Returns the seconds left of the tube's real pause, rounded down. */
uint64_t beanstalk_pause_left_s(const struct beanstalk *p);

#endif
