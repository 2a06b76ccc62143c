#include "node/jsm/queue/requeue.h"

#include "common/base/cb_sort.h"
#include "node/jsm/queue/queue.h"
#include "node/jsm/seam/seam.h"

void jsm_requeue(struct jsm_job *j, enum jsm_transition why)
{
    CB_ASSERT(jsm_job_state(j) == CB_STATE_RESERVED);
    uint64_t delay_ns = why == JSM_BY_RELEASE || why == JSM_BY_EDIT ? jsm_seconds(j->delay) : 0;
    jsm_on_run_ending(j, why);
    if (why == JSM_BY_EDIT) {
        jsm_on_edit(j, delay_ns);
    }
    if (why == JSM_BY_BURY) {
        jsm_job_bury(j, why);
    } else if (!jsm_ask_to_reroute(j, why, delay_ns)) {
        jsm_job_make_due_in(j, why, delay_ns);
    }
}

static int compare_seq(const void *a, const void *b)
{
    uint64_t x = (*(struct jsm_job *const *)a)->seq;
    uint64_t y = (*(struct jsm_job *const *)b)->seq;
    return x < y ? -1 : x > y;
}

/* Sorts the jobs, because the layout of the heap differs between members. */
void jsm_requeue_held(struct jsm_conn *c,
                      enum jsm_transition why,
                      bool (*selects)(const struct jsm_job *j, enum jsm_transition why))
{
    if (c->held.len == 0) {
        return;
    }
    struct jsm_job **jobs = cb_malloc(c->held.len * sizeof(struct jsm_job *));
    uint32_t n = 0;
    for (uint32_t i = 0; i < c->held.len; i++) {
        struct jsm_job *j = jsm_job_of(c->held.nodes[i]);
        if (selects == NULL || selects(j, why)) {
            jobs[n++] = j;
        }
    }
    cb_sort(jobs, n, sizeof(struct jsm_job *), compare_seq);
    for (uint32_t i = 0; i < n; i++) {
        jsm_requeue(jobs[i], why);
    }
    cb_free(jobs);
}
