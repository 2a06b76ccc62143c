#include "node/jsm/jsm_seed.h"

#include "node/jsm/jsm_internal.h"

struct jsm *
jsm_seed_create(uint64_t index, uint64_t stamp_ns, uint64_t next_id, uint64_t body_cache)
{
    struct jsm *m = jsm_create();
    jsm_keep_bodies(m, body_cache);
    m->next_job_id = next_id;
    jsm_apply(m, index, &(struct jsm_entry){.stamp_ns = stamp_ns});
    return m;
}

void jsm_seed_job(struct jsm *m, const struct jsm_job_view *job, uint64_t rank)
{
    CB_ASSERT(job->id < m->next_job_id && job->age_ns <= m->now_ns && job->ttr > 0);
    struct jsm_tube *t = jsm_tube_get_or_make(m, job->tube);
    struct jsm_job *j = jsm_job_create(m, job->id, t, jsm_body_create(m, job->body));
#define CB_STORED(name, type, key, level, tag) j->name = job->name;
#include "common/base/cb_job_stat.def"
    j->created_ns = m->now_ns - job->age_ns;
    if (job->state == JSM_JOB_BURIED) {
        j->seq = rank;
        m->next_seq = rank < m->next_seq ? m->next_seq : rank + 1;
        jsm_job_place(j, JSM_JOB_BURIED);
    } else if (job->state == JSM_JOB_DELAYED && job->left_ns > 0) {
        j->seq = m->next_seq++;
        j->deadline_ns = jsm_time_add(m->now_ns, job->left_ns);
        jsm_job_place(j, JSM_JOB_DELAYED);
    } else {
        jsm_job_place(j, JSM_JOB_READY);
    }
    m->total_jobs++;
    t->total_jobs++;
    jsm_mark(m, &m->stored);
    jsm_mark(m, &t->stored);
    jsm_mark(m, &j->stored);
}

void jsm_seed_pause(struct jsm *m, struct cb_span tube, uint32_t seconds)
{
    struct jsm_tube *t = jsm_tube_find(m, tube);
    if (t != NULL && seconds > 0) {
        jsm_tube_pause(t, seconds);
    }
}

uint64_t jsm_seed_rank(const struct jsm *m, uint64_t id)
{
    return jsm_job_get(m, id)->seq;
}

uint64_t jsm_seed_body_id(struct cb_span key)
{
    uint8_t of_body[JSM_BODY_KEY_SIZE];
    uint64_t id = 0;
    for (size_t i = 1; i <= sizeof(id) && i < key.len; i++) {
        id = id << 8 | key.ptr[i];
    }
    jsm_body_key(id, of_body);
    return cb_span_eq(key, cb_span(of_body, sizeof(of_body))) ? id : 0;
}
