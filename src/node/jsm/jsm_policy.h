/* Tube policies inside the state machine (docs/POLICIES.md, ADR 24). Internal to this folder.
 *
 * Owns:     each part names its file, which owns its objects.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_POLICY_H
#define CB_NODE_JSM_JSM_POLICY_H

#include "common/base/cb_bytes.h"
#include "common/base/cb_heap.h"
#include "common/base/cb_list.h"
#include "common/base/cb_sha256.h"
#include "node/jsm/jsm.h"

struct jsm_job;
struct jsm_load;
struct jsm_member;
struct jsm_policy_counts;
struct jsm_tube;

/* ---- jsm_policy.c: the set and its counts ---- */

void jsm_policies_init(struct jsm *m);
void jsm_policies_fini(struct jsm *m);
struct cb_reply jsm_policies_set(struct jsm *m, const struct cb_command *cmd);
/* Counts an action for the pattern that supplied `cause`. */
void jsm_policy_count(struct jsm *m,
                      const struct cb_policy_value *cause,
                      enum cb_policy_action action);
void jsm_policies_encode(const struct jsm *m, struct cb_buf *out);
void jsm_policy_counts_encode(const struct jsm_policy_counts *counts, struct cb_buf *out);
bool jsm_policies_load(struct jsm_load *l);
bool jsm_policy_counts_load(struct jsm_load *l);

/* ---- jsm_extras.c: a job's optional fields, and the index of unique keys ---- */

/* Returns them as a client may see them, borrowed until they change. */
struct cb_extras jsm_extras_get(const struct jsm_job *j);
/* Copies `x`, which may borrow from the job. `due_age_ns` may change only while the job is outside
 * the expiry index. The group is taken only from a new job, and never changes. */
void jsm_extras_set(struct jsm_job *j, const struct cb_extras *x);
/* Returns NULL if the job has no group. */
struct jsm_member *jsm_member_of(const struct jsm_job *j);
/* Frees them without marking the job. */
void jsm_extras_drop(struct jsm_job *j);
void jsm_extras_encode(const struct jsm_job *j, struct cb_buf *out);
/* To be called after a job with extras has entered a state. */
void jsm_extras_placed(struct jsm_job *j);
/* Changes the job's tube, and moves its unique key and its group along. */
void jsm_extras_move(struct jsm_job *j, struct jsm_tube *to);
/* Returns the job's age when it was first due. */
uint64_t jsm_extras_due_age_ns(const struct jsm_job *j);
/* Makes the job first due at the stamp `at_ns`. */
void jsm_extras_restart(const struct jsm_job *j, uint64_t at_ns, struct cb_extras *x);
/* The same now, unless that is later already. The job has extras, and may be lazy. */
void jsm_extras_restart_now(struct jsm_job *j);
/* Returns the stamp from which jobs expire that are kicked from that state now; 0: as before. */
uint64_t jsm_kick_restart_ns(const struct jsm_tube *t, enum jsm_job_state from);
/* Counts a kick, and resets the attempts. */
void jsm_extras_kick(struct jsm_job *j, uint64_t restart_ns);

/* Computes the key of a body under the tube's `unique`. Returns an empty span if it has none. */
struct cb_span
jsm_unique_key(const struct jsm_tube *t, struct cb_span body, uint8_t key[CB_SHA256_SIZE]);
/* Returns a ready or delayed job with that key other than `except`, or NULL. It prefers a job that
 * is not abandoned, and then the lowest id. `except` is NULL or the result of such a call. */
struct jsm_job *
jsm_unique_find(const struct jsm_tube *t, struct cb_span key, const struct jsm_job *except);
/* Counts the start of a run, or the end of one whose worker will send no delete. */
void jsm_unique_count_run(struct jsm_job *j, bool begins);
/* Returns true if a worker has lost this waiting job, and may still delete it. */
bool jsm_is_abandoned(const struct jsm_job *j);

/* ---- jsm_gate.c: concurrency and rate ---- */

#define JSM_RATE_BUCKETS 18

/* The grants of the last period, oldest first. */
struct jsm_rate {
    uint64_t sum;
    uint64_t opened_ns; /* of the last bucket */
    uint32_t n;
    struct {
        uint64_t until_ns, count;
    } buckets[JSM_RATE_BUCKETS];
};

enum cb_throttle jsm_gate_throttle(const struct jsm_tube *t);
/* Returns true if the tube's policy can close it. */
bool jsm_gate_exists(const struct jsm_tube *t);
/* To be called after a job of a tube with a policy was reserved. */
void jsm_gate_granted(struct jsm_tube *t);
/* Frees earlier grants within one period of the tube's present rate, which may be shorter. */
void jsm_gate_shorten(struct jsm_tube *t);
/* The first bucket is due. May end the tube. */
void jsm_gate_refill(struct jsm_tube *t);
bool jsm_gate_idle_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
/* Ends some of the idle tubes that exceed their limit. */
void jsm_gate_forget_idle(struct jsm *m);
/* The tube may have opened. Its waiters are served by the next jsm_gate_serve. */
void jsm_gate_recheck(struct jsm_tube *t);
/* Rechecks the tubes that an overdue job has closed below JSM_LEVEL_RECEIPTS. */
void jsm_gate_level_raised(struct jsm *m);
/* To be called after each item and each timer. */
void jsm_gate_serve(struct jsm *m);
void jsm_rate_encode(const struct jsm_rate *rate, struct cb_buf *out);
bool jsm_rate_decode(struct cb_reader *r, struct jsm_rate *rate);

/* ---- jsm_expiry.c ---- */

struct jsm_expiry {
    struct cb_heap jobs;      /* ready and delayed ones, by the time at which they were first due */
    struct cb_heap_node node; /* in jsm.expiring */
    uint64_t at_ns;           /* its key there */
    struct cb_list link;      /* in jsm.indexing */
    uint64_t next_id;         /* where indexing continues */
    bool has_exempt;          /* a job was left out, so a change of policies needs a new index */
};

void jsm_expiry_init(struct jsm_tube *t);
void jsm_expiry_fini(struct jsm_tube *t);
bool jsm_expiry_less(const struct cb_heap_node *a, const struct cb_heap_node *b);
/* Returns true if the job has waited for longer than its tube's `expire`. */
bool jsm_is_overdue(const struct jsm_job *j);
void jsm_expiry_add(struct jsm_job *j);
void jsm_expiry_remove(struct jsm_job *j);
/* To be called after the tube's policy has changed. */
void jsm_expiry_reset(struct jsm_tube *t, bool had_expire);
/* Indexes some jobs of the tubes that got `expire` after their jobs. */
void jsm_expiry_index_some(struct jsm *m);
/* Gives a waiting job of `t` its whole time again, from when it is next ready. A job that stands in
 * for a new put would otherwise expire before that put's work was offered. */
void jsm_expiry_renew(struct jsm_tube *t, uint64_t id);
/* Gives a job with a group its whole time again, from now. */
void jsm_expiry_restart(struct jsm_job *j);
/* To be called after the time at which the tube's next job expires may have changed. */
void jsm_expiry_update(struct jsm_tube *t);
/* Deletes or dead-letters the job if it is overdue. */
void jsm_expire(struct jsm *m, uint64_t id);

#endif
