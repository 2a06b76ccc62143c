/* Between the job machine and an archive. The one counts by the cluster's clock, the other by the
 * calendar; `wall_ns` is what the calendar said at the machine's stamp.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   as archive.h. */
#ifndef CB_CTL_OFFLINE_MACHINE_H
#define CB_CTL_OFFLINE_MACHINE_H

#include "ctl/archive/archive.h"
#include "node/jsm/jsm.h"

/* For jsm_keep_bodies: no body stays in memory once it is stored. */
#define MACHINE_NO_BODIES 1
/* The log index of a machine that was made of an archive. Not 1: libraft sends nobody a snapshot of
 * that index, so no node could join. */
#define MACHINE_INDEX 2

/* Begins the sink with `head` and the machine's pauses. */
CB_MUST_USE bool machine_give_head(const struct jsm *m,
                                   uint64_t wall_ns,
                                   struct archive_head head,
                                   struct archive_sink *sink);
/* `view` has its body. */
CB_MUST_USE bool machine_give_job(const struct jsm *m,
                                  uint64_t wall_ns,
                                  const struct jsm_job_view *view,
                                  struct archive_sink *sink);
/* Returns the encoding of the machine's policies. */
struct cb_span machine_policies(const struct jsm *m);
/* Appends the list of the machine's schedules. */
void machine_put_schedules(struct cb_buf *out, const struct jsm *m);
/* Appends the list of its namespaces' caps. */
void machine_put_caps(struct cb_buf *out, const struct jsm *m);
/* Gives the sink what follows the jobs: the policies, the schedules and the caps. */
CB_MUST_USE bool machine_give_tail(const struct jsm *m, struct archive_sink *sink);
/* Appends a job's extras as an archive holds them. */
void machine_put_extras(struct cb_buf *out, struct cb_extras extras);

/* The other way. Its clock is the calendar, so that every job's age fits in. Its owner
 * destroys the machine. */
struct machine_builder {
    struct archive_sink sink;
    uint64_t now_ns;
    struct jsm *machine; /* NULL until the sink has begun */
    struct cb_buf pauses;
    bool evicts_bodies; /* the caller may set it; see jsm_seed_evict */
};

/* `now_ns` 0: the moment of the archive. */
struct archive_sink *machine_sink(struct machine_builder *b, uint64_t now_ns);

#endif
