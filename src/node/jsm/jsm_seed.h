/* Jobs from one machine to another, outside of any log: for backups, imports and recovery.
 *
 * A seeded machine has no sessions and no history. Its records are ordinary ones, so it can be the
 * state that a new cluster starts from.
 * Owns:     nothing.
 * Threads:  as jsm.h.
 * Errors:   none; the caller has checked what it seeds. */
#ifndef CB_NODE_JSM_JSM_SEED_H
#define CB_NODE_JSM_JSM_SEED_H

#include "node/jsm/jsm.h"

/* A machine that has applied one empty entry, at `index` and `stamp_ns`. */
struct jsm *jsm_seed_create(uint64_t index, uint64_t stamp_ns, uint64_t next_id);
/* Ids rise from call to call, and stay below `next_id`. The age is at most the stamp. A reserved
 * job becomes ready, since nobody holds it here. A tube's buried jobs are kicked in the order of
 * their `rank`, which no two share. */
void jsm_seed_job(struct jsm *m, const struct jsm_job_view *job, uint64_t rank);
/* Frees a job that jsm_drain has written. Its records remain part of the state digest, so the
 * machine is then good only for further seeding and draining. */
void jsm_seed_unload(struct jsm *m, uint64_t id);
/* Frees the bytes of a job's body, which the caller can read elsewhere. No flush may follow. */
void jsm_seed_evict(struct jsm *m, uint64_t id);

/* Raises the feature level to at least `level`, which the program `version` supports. Call it
 * before a job with extras. The next four functions call it themselves. */
void jsm_seed_level(struct jsm *m, uint32_t level, const char *version);
/* Pauses a group, or the tube or pattern if `group` is empty, as a restore does. */
void jsm_seed_pause(struct jsm *m,
                    struct cb_span tube,
                    struct cb_span group,
                    uint32_t seconds,
                    const char *version);
/* Sets a valid set of policies. Only the jobs that are seeded afterwards get unique keys. */
void jsm_seed_policies(struct jsm *m, struct cb_span set, const char *version);
/* Sets a valid list of cb_caps.h. Call it after the policies and schedules, of which a machine with
 * namespaces accepts fewer. */
void jsm_seed_caps(struct jsm *m, struct cb_span list, const char *version);
/* Records a source as loaded up to `position`, so that the cluster does not load it again. With
 * `has_rest`, all ids so far stay reserved for its remaining jobs. */
void jsm_seed_source(struct jsm *m,
                     uint64_t token,
                     struct cb_span note,
                     uint64_t position,
                     bool has_rest,
                     const char *version);

/* The rank of a buried job. */
uint64_t jsm_seed_rank(const struct jsm *m, uint64_t id);
/* The id of the job whose body is stored under `key`; 0 for other records. */
uint64_t jsm_seed_body_id(struct cb_span key);
/* Returns whether the policies are stored under `key`. */
bool jsm_seed_is_policies_key(struct cb_span key);
/* Returns the set in that record, or an empty span if it is invalid. */
struct cb_span jsm_seed_policies_of(struct cb_span value);

#endif
