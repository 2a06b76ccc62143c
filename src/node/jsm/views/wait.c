/* Finds a tube's longest wait and its longest run, each in a limited number of steps. */
#include "node/jsm/features/expiry.h"
#include "node/jsm/features/group.h"
#include "node/jsm/jsm_activity.h"

/* Limits the jobs and the index blocks that one search passes. */
#define STEPS_MAX 1024
/* Limits the groups whose next job is examined. */
#define GROUPS_MAX 64

struct search {
    uint64_t elapsed_ns;
    uint64_t longest_ns, id;
};

/* Visits the tube's jobs in that state by age, until `visit` returns true. Returns false if it ran
 * out of steps before that, or before the last of the `n` jobs. */
static bool search_by_age(const struct jsm_tube *t,
                          enum cb_state state,
                          uint64_t n,
                          bool (*visit)(struct search *s, const struct jsm_job *j),
                          struct search *s)
{
    uint32_t steps = 0;
    CB_LIST_FOREACH(it, &t->catalog.blocks)
    {
        const struct jsm_block *b = CB_CONTAINER(it, struct jsm_block, link);
        for (uint64_t slots = b->in_state[state - 1]; slots != 0; slots &= slots - 1, steps++) {
            if (visit(s, b->jobs[__builtin_ctzll(slots)]) || --n == 0) {
                return true;
            }
        }
        if (++steps >= STEPS_MAX) {
            return false;
        }
    }
    return true;
}

/* ---- waits ---- */

/* Returns true if no younger job can have waited noticeably longer. */
static bool note_wait(struct search *s, const struct jsm_job *j)
{
    const struct jsm_member *member = jsm_member_of(j);
    const struct jsm_group_count *group = member != NULL ? &member->group->count : NULL;
    if (j->indexed_condition == CB_CONDITION_FAILED ||
        (group != NULL && group->flow == JSM_GROUP_CLOSED)) {
        return false;
    }
    uint64_t wait_ns = jsm_activity_wait_ns(j, jsm_expiry_due_age_ns(j), s->elapsed_ns);
    if (group != NULL && group->waits_from_s != 0) {
        uint64_t now_ns = j->tube->machine->now_ns + s->elapsed_ns;
        wait_ns = cb_min(wait_ns, cb_excess(now_ns, jsm_seconds(group->waits_from_s)));
    }
    s->longest_ns = cb_max(s->longest_ns, jsm_last_job_limit_wait_ns(j, wait_ns, s->elapsed_ns));
    return s->longest_ns + CB_NS_PER_S >= jsm_job_age_ns(j) + s->elapsed_ns;
}

static void note_next_job(struct search *s, const struct cb_heap *ready)
{
    if (ready->len > 0) {
        (void)note_wait(s, jsm_job_of(ready->nodes[0]));
    }
}

/* The jobs that run next are found at once, however many older ones are delayed or paused. */
static void note_next_jobs(struct search *s, const struct jsm_tube *t)
{
    note_next_job(s, &t->ready);
    if (t->groups == NULL) {
        return;
    }
    const struct cb_heap *ranked = &t->groups->by_rank;
    const struct cb_heap *offers = &t->groups->by_offer;
    for (uint32_t i = 0; i < ranked->len && i < GROUPS_MAX; i++) {
        note_next_job(s,
                      jsm_group_ready(CB_CONTAINER(ranked->nodes[i], struct jsm_group, by_rank)));
    }
    if (offers->len > 0) {
        note_next_job(s,
                      jsm_group_ready(CB_CONTAINER(offers->nodes[0], struct jsm_group, by_offer)));
    }
}

uint64_t jsm_read_longest_wait_ns(const struct jsm *m, uint32_t place, uint64_t elapsed_ns)
{
    CB_ASSERT(place < m->n_tubes);
    const struct jsm_tube *t = m->tubes[place];
    struct search s = {.elapsed_ns = elapsed_ns};
    uint64_t n = t->n_ready - t->n_deferred;
    /* `n_closed` also has the jobs behind a delayed or buried one, and their waits count. */
    bool may_wait = n > t->n_closed || cb_policy_is_ordered(t->policy);
    if (n > t->n_dead_letters && may_wait && !search_by_age(t, CB_STATE_READY, n, note_wait, &s)) {
        note_next_jobs(&s, t);
    }
    return s.longest_ns;
}

/* ---- runs ---- */

static bool note_run(struct search *s, const struct jsm_job *j)
{
    if (jsm_job_state(j) != CB_STATE_RESERVED) { /* a bulk requeue has made it ready */
        return false;
    }
    uint64_t run_ns = jsm_activity_running_ns(j);
    if (s->id == 0 || run_ns > s->longest_ns) {
        *s = (struct search){.longest_ns = run_ns, .id = j->id};
    }
    return s->longest_ns >= jsm_job_age_ns(j);
}

struct jsm_run_view jsm_read_longest_run(const struct jsm *m, uint32_t place, uint64_t elapsed_ns)
{
    CB_ASSERT(place < m->n_tubes);
    const struct jsm_tube *t = m->tubes[place];
    struct search s = {0};
    if (t->n_reserved > 0) {
        (void)search_by_age(t, CB_STATE_RESERVED, t->n_reserved + t->n_deferred, note_run, &s);
    }
    return (struct jsm_run_view){.id = s.id,
                                 .running_ns = s.id != 0 ? s.longest_ns + elapsed_ns : 0};
}
