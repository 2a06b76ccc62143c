/* Loads jobs into a running cluster, each exactly once.
 *
 * A source is a digest that names where the jobs come from. The caller numbers the source's jobs
 * and pauses 1, 2, 3, ... and the cluster applies only the next position. A second run therefore
 * resumes, and two runs at once load each job once. A source must name each id at most once.
 * Owns:     nothing.
 * Threads:  one; calls block, and are resent after a failover.
 * Errors:   false with one line in the buffer of the ctl_leader. */
#ifndef CB_CTL_CLIENT_CTL_LOAD_H
#define CB_CTL_CLIENT_CTL_LOAD_H

#include "ctl/archive/archive.h"
#include "ctl/client/ctl_leader.h"

/* The cluster's record of a source. */
struct ctl_source {
    uint64_t id;
    bool is_new;                      /* this call created it; false if the call had to be resent */
    uint64_t position;                /* the last one applied */
    uint64_t last_id;                 /* the source's id of the job there; 0 if it was no job */
    uint64_t ids_from, ids_below;     /* jobs with these ids keep them */
    uint8_t note[CB_SOURCE_NOTE_MAX]; /* the caller's own record */
    size_t note_len;
};

/* Reads the record of a source, and changes nothing. */
CB_MUST_USE bool
ctl_load_find(struct ctl_leader *l, uint64_t source, bool *found, struct ctl_source *out);
/* Creates the record of a new source, and reserves for it the ids that the cluster has never used,
 * up to `next_id`. With `must_be_empty` that fails if the cluster holds jobs. For a known source it
 * only reads the record. */
CB_MUST_USE bool ctl_load_begin(struct ctl_leader *l,
                                uint64_t source,
                                uint64_t next_id,
                                bool must_be_empty,
                                struct cb_span note,
                                struct ctl_source *out);
/* Returns the source under which `export` records that it has copied a cluster whose next job id
 * was `next_id`. No job is ever loaded from it. */
uint64_t ctl_load_export_source(uint64_t next_id);
/* Loads the jobs at the positions from `first` on. Buried jobs are kicked in load order, and a
 * reserved job becomes ready. Sets ids[i] to the job's id in the cluster, or to 0 if this call did
 * not load it or cannot tell, as after a failover. `ids` is also set after a failure. A `note` that
 * is not empty replaces the source's, in the operation that loads the first job. `n_loaded`,
 * unless NULL, is set to the number of leading positions that are known to be applied. */
CB_MUST_USE bool ctl_load_jobs(struct ctl_leader *l,
                               uint64_t source,
                               uint64_t first,
                               const struct archive_job *jobs,
                               uint32_t n,
                               struct cb_span note,
                               uint64_t *ids,
                               uint32_t *n_loaded);
/* Takes the positions of these jobs from `first` on, and loads none of them. */
[[nodiscard]] bool ctl_load_skip(struct ctl_leader *l,
                                 uint64_t source,
                                 uint64_t first,
                                 const struct archive_job *jobs,
                                 uint32_t n);
/* Pauses a tube unless it is paused for longer already. The tube need not exist yet. */
CB_MUST_USE bool ctl_load_pause(struct ctl_leader *l,
                                uint64_t source,
                                uint64_t position,
                                const struct archive_pause *pause);

#endif
