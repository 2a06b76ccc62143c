#include "node/jsm/jsm_seed.h"

#include "common/base/cb_caps.h"
#include "common/base/cb_tube_name.h"
#include "node/jsm/features/capacity.h"
#include "node/jsm/features/gate.h"
#include "node/jsm/features/pause.h"
#include "node/jsm/features/pause_pattern.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/restore.h"
#include "node/jsm/features/schedule.h"
#include "node/jsm/records/records.h"

struct jsm *jsm_seed_create(uint64_t index, uint64_t stamp_ns, uint64_t next_id)
{
    struct jsm *m = jsm_create();
    m->next_job_id = next_id;
    jsm_apply(m, index, &(struct jsm_entry){.stamp_ns = stamp_ns});
    return m;
}

void jsm_seed_job(struct jsm *m, const struct jsm_job_view *job, uint64_t rank)
{
    CB_ASSERT(job->id < m->next_job_id && job->age_ns <= m->now_ns && job->ttr > 0);
    if (job->extras.group.len == 0 || job->extras.place != 0 || job->state != CB_STATE_DELAYED ||
        job->left_ns > 0) {
        (void)jsm_job_restore(m, job, rank);
        return;
    }
    /* It came due after the copy was made, so it must join its group behind jobs that are not
     * seeded yet. The new cluster's first entries see to that. */
    struct jsm_job_view delayed = *job;
    delayed.left_ns = 1;
    struct jsm_job *j = jsm_job_restore(m, &delayed, rank);
    jsm_row_remove(&j->tube->delayed, j);
    j->deadline_ns = cb_min(j->created_ns + jsm_seconds(j->delay), m->now_ns);
    jsm_row_insert(&j->tube->delayed, j);
    jsm_tube_update_timer(j->tube);
}

void jsm_seed_unload(struct jsm *m, uint64_t id)
{
    struct jsm_job *j = jsm_job_get(m, id);
    struct jsm_tube *t = j->tube;
    CB_ASSERT(j->stored.in_store && j->stored.dirty_pos == JSM_CLEAN);
    /* Deleting a job that was never stored changes neither the records nor the digest. */
    j->stored.in_store = false;
    j->body->in_store = false;
    t->n_using++; /* keeps the tube, whose stored jobs refer to it */
    const struct cb_policy *policy = t->policy;
    t->policy = NULL; /* or the next job of its group would change */
    jsm_job_delete(j, JSM_BY_UNLOAD);
    t->policy = policy;
    t->n_using--;
}

void jsm_seed_evict(struct jsm *m, uint64_t id)
{
    struct jsm_job *j = jsm_job_get(m, id);
    j->body->in_store = true;
    jsm_body_evict(m, j);
}

void jsm_seed_pause(
    struct jsm *m, struct cb_span tube, struct cb_span group, uint32_t seconds, const char *version)
{
    if (seconds > 0 && group.len > 0) {
        jsm_seed_level(m, cb_op_specs[CB_OP_LOAD_GROUP_PAUSE].level, version);
        jsm_gate_restore(m, tube, group, seconds);
    } else if (seconds > 0 && cb_tube_pattern_is_valid(tube)) {
        jsm_seed_level(m, cb_op_specs[CB_OP_LOAD_PATTERN_PAUSE].level, version);
        jsm_pattern_pause_restore(m, tube, seconds);
    } else if (seconds > 0) {
        jsm_seed_level(m, cb_op_specs[CB_OP_LOAD_PAUSE].level, version);
        jsm_pause_restore(m, tube, seconds);
    }
}

void jsm_seed_level(struct jsm *m, uint32_t level, const char *version)
{
    if (m->level < level) {
        jsm_set_level(m, level, cb_span_str(version));
        jsm_mark(m, &m->stored);
    }
}

void jsm_seed_policies(struct jsm *m, struct cb_span set, const char *version)
{
    if (set.len > 0) {
        const struct cb_command command = {
            .op = CB_OP_POLICIES_SET, .position = m->policies->version, .body = set};
        jsm_seed_level(m, cb_command_level(&command), version);
        CB_ASSERT(jsm_policies_set(m, &command).code != CB_REPLY_REFUSED);
    }
}

void jsm_seed_caps(struct jsm *m, struct cb_span list, const char *version)
{
    for (struct cb_caps caps; cb_caps_take(&list, &caps);) {
        jsm_seed_level(m, cb_op_specs[CB_OP_NAMESPACE_CAPS].level, version);
        jsm_caps_store(m, caps.ns, (struct jsm_amount){caps.jobs, caps.bytes});
    }
}

void jsm_seed_source(struct jsm *m,
                     uint64_t token,
                     struct cb_span note,
                     uint64_t position,
                     bool has_rest,
                     const char *version)
{
    const struct cb_command begin = {.token = token, .count = UINT32_MAX, .note = note};
    jsm_seed_level(m, cb_op_specs[CB_OP_LOAD_BEGIN].level, version);
    (void)jsm_source_begin(m, &begin);
    struct jsm_source *s = cb_map_get(&m->sources->by_token, token);
    s->progress.position = position;
    s->progress.ids_from = has_rest ? 1 : s->progress.ids_from;
    jsm_mark(m, &m->stored);
    jsm_mark(m, &s->stored);
}

uint64_t jsm_seed_rank(const struct jsm *m, uint64_t id)
{
    return jsm_job_get(m, id)->seq;
}

uint64_t jsm_seed_body_id(struct cb_span key)
{
    uint8_t kind;
    struct jsm_record_key k;
    return jsm_key_read(key, &kind, &k) && kind == JSM_RECORD_JOB && k.b == 1 ? k.a : 0;
}

bool jsm_schedules_seed(struct jsm *m, struct cb_span list, const char *version)
{
    const struct cb_command set = {
        .op = CB_OP_SCHEDULES_SET, .position = m->schedules->view.version, .body = list};
    jsm_seed_level(m, cb_command_level(&set), version);
    bool is_added = jsm_schedules_set(m, &set).code == CB_REPLY_DONE;
    for (uint32_t i = 0; i < m->schedules->view.n; i++) {
        m->schedules->all[i]->view.progress.since_ns = 0;
    }
    return is_added;
}
