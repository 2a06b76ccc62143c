#include "node/jsm/jsm_requeue.h"

#include "node/jsm/jsm_internal.h"

void jsm_requeue(struct jsm_job *j, enum jsm_requeue_cause cause)
{
    struct jsm_destination to = jsm_destination_of(j, cause);
    CB_ASSERT(j->state == JSM_JOB_RESERVED && to.state != JSM_JOB_RESERVED);
    if (to.tube.len > 0) {
        jsm_job_move(j, jsm_tube_get_or_make(j->tube->machine, to.tube));
    }
    if (to.state == JSM_JOB_BURIED) {
        jsm_job_to_buried(j);
    } else if (to.state == JSM_JOB_DELAYED) {
        jsm_job_to_delayed(j, to.delay);
    } else {
        jsm_job_to_ready(j);
        jsm_offer(j);
    }
}

static bool fits_bulk(const struct jsm_job *j, enum jsm_requeue_cause cause)
{
    struct jsm_destination to = jsm_destination_of(j, cause);
    return to.state == JSM_JOB_READY && to.tube.len == 0;
}

static int compare_seq(const void *a, const void *b)
{
    uint64_t x = (*(struct jsm_job *const *)a)->seq;
    uint64_t y = (*(struct jsm_job *const *)b)->seq;
    return x < y ? -1 : x > y;
}

/* Sorts the jobs, because the layout of the heap differs between members. */
static void requeue_held(struct jsm_conn *c, enum jsm_requeue_cause cause, bool bulk_follows)
{
    if (c->held.len == 0) {
        return;
    }
    struct jsm_job **jobs = cb_malloc(c->held.len * sizeof(struct jsm_job *));
    uint32_t n = 0;
    for (uint32_t i = 0; i < c->held.len; i++) {
        struct jsm_job *j = jsm_job_of(c->held.nodes[i]);
        if (!bulk_follows || !fits_bulk(j, cause)) {
            jobs[n++] = j;
        }
    }
    qsort(jobs, n, sizeof(struct jsm_job *), compare_seq);
    for (uint32_t i = 0; i < n; i++) {
        jsm_requeue(jobs[i], cause);
    }
    cb_free(jobs);
}

void jsm_requeue_all(struct jsm_conn *c, enum jsm_requeue_cause cause)
{
    requeue_held(c, cause, false);
}

void jsm_requeue_before_bulk(struct jsm_conn *c, enum jsm_requeue_cause cause)
{
    /* Up to this level every job fits a bulk requeue, so the scan would find nothing. */
    if (c->session->machine->level > JSM_LEVEL_OPERATOR) {
        requeue_held(c, cause, true);
    }
}
