#include "ctl/jobs/ctl_overdue.h"

#include <stdio.h>

#include "ctl/cli/ctl_text.h"

#define NEVER UINT64_MAX

/* Returns how long a job may wait under `p` before it is deleted. */
static uint64_t lifetime_ms(const struct cb_policy *p)
{
    const struct cb_policy_value *expire = cb_policy_get(p, CB_POLICY_EXPIRE);
    return expire != NULL && cb_policy_get(p, CB_POLICY_DEAD_LETTER) == NULL ? expire->n * 1000
                                                                             : NEVER;
}

static bool deletes_jobs(const struct cb_policies *set)
{
    for (uint32_t i = 0; i < set->n; i++) {
        if (lifetime_ms(&set->all[i]) != NEVER) {
            return true;
        }
    }
    return false;
}

struct tally {
    uint64_t lifetime_ms, jobs;
};

static void count(void *data, const struct wire_job_row *job)
{
    struct tally *t = data;
    bool waits = job->state == WIRE_JOB_READY || job->state == WIRE_JOB_DELAYED;
    t->jobs += waits && job->age_ms >= job->due_age_ms + t->lifetime_ms;
}

bool ctl_overdue_count(struct ctl_queue *q,
                       const struct cb_policies *before,
                       const struct cb_policies *after,
                       struct ctl_overdue *out)
{
    struct ctl_tubes tubes = {0};
    *out = (struct ctl_overdue){0};
    bool ok = !deletes_jobs(after) || ctl_queue_tubes(q, NULL, &tubes);
    for (size_t i = 0; ok && i < tubes.n; i++) {
        const struct wire_tube_row *row = &tubes.rows[i];
        struct tally t = {.lifetime_ms = lifetime_ms(cb_policies_match(after, row->name))};
        if (row->ready + row->delayed == 0 ||
            t.lifetime_ms >= lifetime_ms(cb_policies_match(before, row->name))) {
            continue;
        }
        struct wire_job_query query = {.min_age_ms = t.lifetime_ms};
        (void)snprintf(query.tube, sizeof(query.tube), "%.*s", CTL_TEXT(row->name));
        ok = ctl_queue_select(q, query, NULL, tubes.next_id, count, &t);
        if (t.jobs > 0 && out->tubes++ == 0) {
            memcpy(out->first_tube, query.tube, sizeof(query.tube));
        }
        out->jobs += t.jobs;
    }
    ctl_tubes_fini(&tubes);
    return ok;
}
