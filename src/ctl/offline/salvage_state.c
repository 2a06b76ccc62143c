/* Salvage of the stored records: as an exact state if possible, and otherwise one by one. */
#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_math.h"
#include "ctl/offline/machine.h"
#include "ctl/offline/salvage_internal.h"
#include "node/jsm/jsm_salvage.h"
#include "node/jsm/jsm_schedule.h"
#include "node/jsm/jsm_seed.h"

/* For a job of which only the body is left; beanstalkd clients commonly use these values. */
#define DEFAULT_PRI 1024
#define DEFAULT_TTR_S 60

static void note_corrupt_record(struct salvage *v, struct cb_span key)
{
    uint64_t id = jsm_salvage_job_id(key);
    if (id != 0) {
        salvage_note(v, "corrupt: the stored %s of job %" PRIu64,
                     jsm_seed_body_id(key) != 0 ? "body" : "record", id);
    } else if (jsm_seed_is_policies_key(key)) {
        salvage_note(v, "corrupt: the stored tube policies");
    } else if (jsm_schedule_is_key(key)) {
        salvage_note(v, "corrupt: a stored schedule");
    } else {
        salvage_note(v, "corrupt: a stored record of type %u", key.ptr[0]);
    }
}

bool salvage_load_state(struct salvage *v)
{
    const struct store_remains *stored = v->stored;
    struct jsm *m = v->survivor->machine;
    struct cb_buf value = CB_BUF_NULL;
    bool ok = true;
    for (size_t i = 0; i < stored->n_records; i++) {
        struct cb_span key = store_salvage_key(v->store, i);
        uint64_t body_of = jsm_seed_body_id(key);
        if (!store_salvage_read(v->store, key, &value)) {
            note_corrupt_record(v, key);
            ok = ok && body_of != 0; /* no entry depends on the bytes of a body */
            if (body_of != 0) {
                cb_map_put(&v->corrupt_bodies, body_of, v);
            }
        }
        ok = ok && jsm_load_record(m, key, cb_buf_span(&value)) == JSM_LOAD_OK;
    }
    cb_buf_fini(&value);
    if (stored->has_meta && stored->n_records < stored->meta.record_count) {
        salvage_note(
            v, "corrupt: %" PRIu64 " of %" PRIu64 " stored records are missing; a job has two",
            stored->meta.record_count - stored->n_records, stored->meta.record_count);
    }
    ok = ok && stored->has_meta && !stored->has_old_records &&
         stored->n_records == stored->meta.record_count;
    if (!ok || stored->meta.index == 0) {
        return ok;
    }
    return jsm_load_done(m) == JSM_LOAD_OK &&
           (v->corrupt_bodies.len > 0 || jsm_state_digest(m) == stored->meta.state_digest);
}

/* Goes through the records in key order: tubes, connections, then each job followed by its body. */
struct picker {
    struct salvage *v;
    struct cb_map tubes;         /* id -> name */
    struct jsm_salvaged pending; /* a job whose body has not come yet; id 0: none */
    struct cb_buf extras;        /* of that job */
    uint64_t stamp_ns, wall_ns;  /* the same moment on the cluster's clock and the wall clock */
};

static uint64_t to_wall(const struct picker *p, uint64_t ns)
{
    return ns > p->stamp_ns ? p->wall_ns + (ns - p->stamp_ns)
                            : cb_excess(p->wall_ns, p->stamp_ns - ns);
}

static struct cb_span tube_name(const struct picker *p, uint64_t id)
{
    const char *name = cb_map_get(&p->tubes, id);
    return cb_span_str(name != NULL ? name : SALVAGE_TUBE);
}

static void take_pause(struct picker *p, const struct jsm_salvaged *r, struct cb_span group)
{
    if (r->until_ns > p->stamp_ns && r->until_ns != JSM_NEVER) {
        struct cb_span tube = r->kind == JSM_SALVAGED_PATTERN_PAUSE ? r->name : tube_name(p, r->id);
        const struct archive_pause pause = {tube, to_wall(p, r->until_ns), group};
        archive_pause_add(&p->v->pauses, &pause);
    }
}

static void take_tube(struct picker *p, const struct jsm_salvaged *r, bool with_settings)
{
    cb_map_put(&p->tubes, r->id, salvage_keep_name(p->v, r->name));
    if (with_settings) {
        cb_caps_put(&p->v->caps, &r->caps);
        take_pause(p, r, CB_SPAN_NULL);
    }
}

static void take_job(struct picker *p, size_t body_len)
{
    const struct jsm_salvaged *r = &p->pending;
    const struct jsm_job_view *j = &r->job;
    const struct archive_job job = {
        .id = r->id,
        .state = (enum cb_state)j->state,
        .pri = j->pri,
        .delay_s = j->delay,
        .ttr_s = j->ttr,
        .created_ns = to_wall(p, cb_min(r->created_ns, p->stamp_ns)),
        .due_ns = r->until_ns != 0 ? to_wall(p, r->until_ns) : 0,
        .rank = r->rank,
        .counts = {j->reserves, j->timeouts, j->releases, j->buries, j->kicks},
        .tube = tube_name(p, r->tube_id),
        .body = {.len = body_len},
        .extras = cb_buf_span(&p->extras),
    };
    if (p->v->stored->has_old_records) {
        salvage_bury(p->v, job, "it may have been deleted or changed");
    } else if (cb_map_get(&p->tubes, r->tube_id) == NULL) {
        char why[64];
        (void)snprintf(why, sizeof(why), "the name of its tube (number %" PRIu64 ") is lost",
                       r->tube_id);
        salvage_bury(p->v, job, why);
    } else {
        salvage_keep(p->v, &job);
    }
}

static void lose_pending(struct picker *p)
{
    if (p->pending.id != 0) {
        salvage_lose(p->v, p->pending.id, tube_name(p, p->pending.tube_id));
    }
    p->pending.id = 0;
}

static void take_body(struct picker *p, uint64_t id, size_t len)
{
    if (p->pending.id == id) {
        take_job(p, len);
        p->pending.id = 0;
        return;
    }
    lose_pending(p);
    const struct archive_job job = {.id = id,
                                    .pri = DEFAULT_PRI,
                                    .ttr_s = DEFAULT_TTR_S,
                                    .created_ns = p->wall_ns,
                                    .tube = cb_span_str(SALVAGE_TUBE),
                                    .body = {.len = len}};
    salvage_bury(p->v, job, "only its body is left");
}

/* Reads the bounds that the jobs need. Without a stored time, the newest job's creation stands in:
 * it is earlier, so no job becomes due early. */
static void find_bounds(struct picker *p, struct cb_buf *value)
{
    struct salvage *v = p->v;
    for (size_t i = 0; i < v->stored->n_records; i++) {
        struct cb_span key = store_salvage_key(v->store, i);
        if (jsm_seed_body_id(key) == 0 && store_salvage_read(v->store, key, value)) {
            struct jsm_salvaged r = jsm_salvage_record(key, cb_buf_span(value));
            p->stamp_ns = cb_max(p->stamp_ns, r.created_ns);
            v->next_rank = cb_max(v->next_rank, r.rank + 1);
        }
    }
}

/* A state machine sorts them, and keeps the newest record of each name. */
static void take_schedules(struct salvage *v, struct cb_buf *value)
{
    struct jsm *m = jsm_seed_create(MACHINE_INDEX, 0, 1);
    for (size_t i = 0; i < v->stored->n_records; i++) {
        struct cb_span key = store_salvage_key(v->store, i);
        if (jsm_schedule_is_key(key) && store_salvage_read(v->store, key, value)) {
            struct cb_span one = jsm_schedule_in_record(cb_buf_span(value));
            if (one.len == 0 || !jsm_schedules_seed(m, one, CB_VERSION)) {
                note_corrupt_record(v, key);
            }
        }
    }
    machine_put_schedules(&v->report.schedules, m);
    jsm_destroy(m);
}

void salvage_take_records(struct salvage *v, bool with_jobs)
{
    struct picker p = {.v = v, .stamp_ns = v->stored->meta.stamp_ns, .wall_ns = v->head.taken_ns};
    struct cb_buf value = CB_BUF_NULL;
    if (with_jobs) {
        find_bounds(&p, &value);
        take_schedules(v, &value);
    }
    for (size_t i = 0; i < v->stored->n_records; i++) {
        struct cb_span key = store_salvage_key(v->store, i);
        if ((!with_jobs && jsm_salvage_job_id(key) != 0) ||
            !store_salvage_read(v->store, key, &value)) {
            continue;
        }
        struct jsm_salvaged r = jsm_salvage_record(key, cb_buf_span(&value));
        if (r.kind == JSM_SALVAGED_TUBE) {
            take_tube(&p, &r, with_jobs);
        } else if (r.kind == JSM_SALVAGED_GROUP_PAUSE && with_jobs) {
            take_pause(&p, &r, r.name);
        } else if (r.kind == JSM_SALVAGED_PATTERN_PAUSE && with_jobs) {
            take_pause(&p, &r, CB_SPAN_NULL);
        } else if (r.kind == JSM_SALVAGED_CONN && cb_map_get(&p.tubes, r.tube_id) != NULL) {
            salvage_use_tube(v, r.id, r.conn, cb_map_get(&p.tubes, r.tube_id));
        } else if (r.kind == JSM_SALVAGED_JOB) {
            lose_pending(&p);
            p.pending = r;
            cb_buf_clear(&p.extras);
            machine_put_extras(&p.extras, r.job.extras);
        } else if (r.kind == JSM_SALVAGED_BODY) {
            take_body(&p, r.id, cb_buf_len(&value));
        } else if (with_jobs && jsm_seed_is_policies_key(key)) {
            struct cb_span set = jsm_seed_policies_of(cb_buf_span(&value));
            cb_buf_append(&v->report.policies, set.ptr, set.len);
        }
    }
    lose_pending(&p);
    cb_map_fini(&p.tubes);
    cb_buf_fini(&p.extras);
    cb_buf_fini(&value);
}
