/* The model's own working parts, between its files. */
#ifndef CB_TESTS_MODEL_MODEL_WORK_H
#define CB_TESTS_MODEL_MODEL_WORK_H

#include "model/model.h"

/* Appends to an array of pointers. */
#define PUSH(array, n, item)                                                                       \
    do {                                                                                           \
        (array) = cb_realloc((array), ((n) + 1) * sizeof *(array));                                \
        (array)[(n)++] = (item);                                                                   \
    } while (0)

/* Removes element i and keeps the order of the others. */
#define TAKE_OUT(array, n, i)                                                                      \
    do {                                                                                           \
        memmove(&(array)[i], &(array)[(i) + 1], ((n) - (i)-1) * sizeof *(array));                  \
        (n)--;                                                                                     \
    } while (0)

struct model_bytes model_copy(struct cb_span s);
void model_touch(struct model *m, uint64_t session);

/* Gives the result its number and keeps it; r.body is owned by it from here. */
void model_answer(struct model *m, struct model_conn *c, struct jsm_result r);
/* More is unacknowledged than the bound divided by `share`. */
bool model_is_over(const struct model *m, const struct model_session *s, uint64_t share);
void model_answer_plain(struct model *m,
                        struct model_conn *c,
                        uint64_t request,
                        enum jsm_outcome outcome);
void model_forget_results(struct model_session *s, uint64_t upto);

struct model_tube *model_tube_make(struct model *m, struct cb_span name);
void model_tube_maybe_die(struct model *m, struct model_tube *t);
void model_unwatch(struct model *m, struct model_conn *c, uint32_t i);

/* Replies with a job that its holder has reserved. */
void model_answer_reserved(struct model *m, const struct model_job *j, uint64_t request);
/* Returns its reservations that were no edits. */
uint32_t model_runs(const struct model_job *j);
/* Returns true if the job has never run, and was never a dead letter. */
bool model_is_untried(const struct model_job *j);
/* For a redrive, and for a put that matches the job. */
void model_reset_counts(const struct model *m, struct model_job *j);
void model_reserve_job(struct model *m,
                       struct model_conn *c,
                       struct model_job *j,
                       uint64_t request);
#define MODEL_MATCH_STEPS 4
/* Somebody waits in the tube and may be served. */
bool model_has_waiter(const struct model *m, const struct model_tube *t);
/* Several jobs or waiters came: the tube is to be matched, if it can be. */
void model_note(struct model_tube *t, const struct model *m);
/* Serves the waiters of unmatched tubes, as long as there are steps. */
void model_match(struct model *m);
/* A tube of this connection is unmatched. */
bool model_must_queue(const struct model *m, const struct model_conn *c);
/* The best job that this connection could reserve now. */
struct model_job *model_best_job(const struct model *m, const struct model_conn *c);
void model_make_ready(struct model *m, struct model_job *j);
void model_make_ready_or_delayed(struct model *m, struct model_job *j, uint32_t delay);
void model_kick_job(struct model *m, struct model_job *j);
void model_bury_job(struct model *m, struct model_job *j);
/* Its worker has ended the reservation, or never got the job. */
void model_end_run(const struct model *m, struct model_job *j);
void model_delete_job(struct model *m, struct model_job *j);

void model_stop_waiting(struct model *m, struct model_conn *c);
/* When this connection's soonest job enters its last second; JSM_NEVER when it holds none. */
uint64_t model_margin(const struct model *m, const struct model_conn *c);
void model_conn_open(struct model *m, struct model_session *s, uint64_t number);
/* `how` is as for model_give_back. */
void model_conn_close(struct model *m, struct model_conn *c, uint32_t how);
/* Gives back those of its jobs that will not simply become ready. */
void model_give_back_before_bulk(struct model *m, const struct model_conn *c, uint32_t how);
/* It leaves its tubes and the list of connections; what it holds stays. */
void model_conn_leave(struct model *m, struct model_conn *c);
uint32_t model_n_held(const struct model *m, const struct model_conn *c);

void model_release_conn(struct model *m, struct model_conn *c);
void model_release_session(struct model *m, struct model_session *s, uint64_t steps);
/* Ends a session that has no connection left. */
void model_release_empty_session(struct model *m, struct model_session *s);
/* Its ttr does not run out any more. */
bool model_is_released(const struct model_conn *c);
/* What is left over from earlier entries, as far as others can see it. */
void model_go_on(struct model *m);
void model_session_free(struct model_session *s);

/* model_bulk.c */
void model_make_ready_in_bulk(struct model *m, struct model_job *j, uint64_t bulk);
/* Does nothing if the job is NULL or settled. */
void model_settle(struct model *m, struct model_job *j);
/* Settles the tube's smallest bulk kick if it may not have another one. */
void model_limit_bulk_kicks(struct model *m, const struct model_tube *t);
void model_settle_some(struct model *m);

/* Returns true if an unacknowledged result carries the job's body. */
bool model_is_in_result(const struct model *m, uint64_t id);
bool model_has_room(const struct model *m, const struct cb_command *q);
void model_operate(struct model *m, const struct cb_command *q);
void model_forget_replies(struct model *m);
void model_forget_source(struct model *m, uint32_t i);

/* The value for a tube that need not exist. */
const struct cb_policy_value *
model_policy_in(const struct cb_policies *set, struct model_bytes tube, enum cb_policy_key key);
bool model_is_open(const struct model *m, const struct model_tube *t);
bool model_may_hold_back(const struct model *m, const struct model_tube *t);
/* Serves the waiters of tubes that have opened. */
void model_serve_opened(struct model *m);
void model_count_grant(struct model *m, struct model_tube *t);
void model_refill(struct model *m, struct model_tube *t);
/* Returns how the reservation fails if it ends so; 0 if it does not. */
uint32_t model_failure(const struct model *m, const struct model_job *j, enum cb_failure how);
/* Ends a reservation. `how` is 0 if its proxy ended it. */
void model_give_back(struct model *m, struct model_job *j, uint32_t how, uint32_t delay);
/* What any kick does to a job before it changes its state. */
void model_count_kick(const struct model *m, struct model_job *j);
void model_count(struct model *m,
                 const struct cb_policy_value *cause,
                 enum cb_policy_action action);
/* Returns the tube's cap that so many more jobs and bytes would exceed, or NULL. */
const struct cb_policy_value *
model_cap(const struct model *m, const struct model_tube *t, uint64_t jobs, uint64_t bytes);
/* Returns false if the body has no key under `unique`, which may be NULL. */
bool model_key_of(const struct cb_policy_value *unique, struct cb_span body, struct cb_span *key);
void model_set_key(const struct model *m, struct model_job *j);
void model_expire(struct model *m, uint64_t id);
struct cb_reply model_set_policies(struct model *m, const struct cb_command *q);
void model_change_tube(struct model *m, struct model_job *j, struct cb_span to);
struct cb_reply model_redrive(struct model *m, const struct cb_command *q);
void model_policies_fini(struct model *m);

/* For a standby, `c` is NULL and `request` is its place in its group. */
void model_put(struct model *m,
               struct model_conn *c,
               struct model_tube *t,
               uint64_t request,
               const struct cb_command *q);
bool model_may_be_superseded(const struct model *m, const struct model_job *j);
/* Returns false if no newer job of its key waits. */
bool model_supersede_retry(struct model *m, struct model_job *j, uint64_t delay_ns);
/* Returns the id of the job. */
uint64_t model_put_scheduled(struct model *m, const struct cb_command *q);

/* model_move.c */
/* Returns a bit for each policy key that applies to the tube. */
uint64_t model_keys_of(const struct model *m, const struct model_tube *t);
bool model_is_dead_letter(const struct model_job *j);
/* Makes the job as if it were put now with that delay. */
void model_restart_times(const struct model *m, struct model_job *j, uint64_t delay_ns);
bool model_is_edit(const struct model_job *j, const struct cb_command *q);
void model_edit(struct model *m, struct model_job *j, const struct cb_command *q);
void model_move(struct model *m,
                struct model_conn *c,
                uint64_t request,
                const struct cb_command *q);
/* `j` is as the operator saw it. */
struct cb_reply model_move_seen(struct model *m, struct model_job *j, const struct cb_command *q);

/* model_window.c: the puts that dedup-window and resend-window remember. */
void model_remember(struct model *m,
                    struct model_resend r,
                    const struct model_tube *t,
                    struct cb_span body);
/* These two return the remembered put that absorbs a put, or NULL. */
struct model_resend *model_find_duplicate(struct model *m,
                                          const struct model_conn *c,
                                          const struct model_tube *t,
                                          struct cb_span body);
struct model_resend *
model_find_resend(struct model *m, const struct model_conn *c, const struct cb_command *q);
void model_forget(struct model *m, const struct model_resend *r);
void model_forget_job(struct model *m, uint64_t id, bool only_dedup);
void model_forget_removed_windows(struct model *m, const struct cb_policies *before);
void model_note_taken(struct model *m, const struct model_job *j);
bool model_may_stand_by(const struct model *m, uint64_t body_len);
/* Turns `first` into a standby. */
void model_stand_by(struct model *m, struct model_resend *first);
/* Keeps a put whose resend came first. */
void model_stand_by_late(struct model *m,
                         struct model_resend put,
                         const struct model_tube *t,
                         struct cb_span body);
/* Returns the latest put that equals `q`, or NULL. */
struct model_recent *
model_find_recent(const struct model *m, const struct model_tube *t, const struct cb_command *q);
void model_note_recent(struct model *m,
                       struct model_resend put,
                       const struct cb_command *q,
                       bool is_unmatched);
void model_release_late(struct model *m, const struct model_conn *c);
void model_arrived(struct model *m, const struct model_conn *c, uint64_t position);
void model_run_standby(struct model *m, struct model_standby *s);
void model_received(struct model *m, const struct model_conn *c, uint64_t position);
void model_doubt(struct model *m, const struct model_conn *c, bool has_session_ended);
void model_reattached(struct model *m, const struct model_session *s);
void model_windows_fini(struct model *m);

void model_purge_windows(struct model *m);

/* model_namespace.c; a namespace is given as in model_usage. */
const struct model_tube *model_share_of(const struct model *m, const struct model_resend *r);
/* Of equals it returns the first by name. */
const struct model_tube *model_most_remembered(const struct model *m);
/* A crowded table does not grow for a namespace that would be large. */
bool model_is_crowded(const struct model *m, uint64_t total, uint64_t limit);
bool model_is_large(uint64_t held, uint64_t limit);
bool model_fits_namespace(const struct model *m,
                          struct cb_span tube,
                          uint64_t jobs,
                          uint64_t bytes);
struct cb_reply model_set_caps(struct model *m, const struct cb_command *q);

/* model_limits.c */
/* Returns true if `n` is above the limit or its quota. */
bool model_exceeds(const struct model *m, enum jsm_limit bound, uint64_t n);
bool model_may_watch(const struct model *m, const struct model_conn *c, struct cb_span tube);
/* Returns the steps for one visit of its watches. */
uint32_t model_watch_steps(const struct model *m, const struct model_conn *c);
#define MODEL_CLOSE_WEIGHT 8
void model_charge_watches(struct model *m, const struct model_conn *c, uint32_t times);
/* Returns true if a put to this tube is refused because too many others have jobs. */
bool model_has_too_many_tubes(const struct model *m, const struct model_tube *t);
bool model_has_kept_pause(const struct model_tube *t);
bool model_refuses_kept_pause(const struct model *m, struct cb_span name);
bool model_refuses_tube(const struct model *m, struct cb_span name);
uint64_t model_idle_tubes(const struct model *m);
void model_forget_idle_tubes(struct model *m);

/* What a request or a note does to its connection. */
void model_conn_command(struct model *m,
                        struct model_session *s,
                        uint64_t request,
                        const struct cb_command *q);
/* Applies a pause that was not refused. */
void model_pause(struct model *m, const struct cb_command *q);
void model_request(struct model *m, const struct jsm_item *it);

#endif
