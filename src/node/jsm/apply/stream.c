#include "node/jsm/jsm_stream.h"

#include "node/jsm/jsm_salvage.h"
#include "node/jsm/jsm_seed.h"
#include "node/jsm/records/records.h"
#include "node/jsm/seam/seam.h"
#include "node/jsm/views/views.h"

/* Tubes, sessions and connections have the bulk operations, on which a job's state depends. */
static const bool is_loaded[JSM_RECORD_END] = {
    [JSM_RECORD_GLOBALS] = true,  [JSM_RECORD_TUBE] = true,         [JSM_RECORD_SESSION] = true,
    [JSM_RECORD_CONN] = true,     [JSM_RECORD_POLICIES] = true,     [JSM_RECORD_SCHEDULES] = true,
    [JSM_RECORD_SCHEDULE] = true, [JSM_RECORD_PATTERN_PAUSE] = true};

void jsm_stream_init(struct jsm_stream *s)
{
    *s = (struct jsm_stream){.machine = jsm_create()};
}

void jsm_stream_fini(struct jsm_stream *s)
{
    jsm_destroy(s->machine);
}

/* Returns false if the job still lacks its body. */
static bool unload_job(struct jsm_stream *s)
{
    if (s->job != NULL && s->job->body != NULL) {
        jsm_seed_unload(s->machine, s->job->id);
        s->job = NULL;
    }
    return s->job == NULL;
}

bool jsm_stream_record(struct jsm_stream *s,
                       struct cb_span key,
                       struct cb_span value,
                       struct jsm_job_view *out)
{
    struct jsm *m = s->machine;
    struct jsm_record_key numbers;
    uint8_t kind;
    out->id = 0;
    if (!jsm_key_read(key, &kind, &numbers) || kind >= JSM_RECORD_END) {
        return false;
    }
    if (!unload_job(s)) {
        if (jsm_seed_body_id(key) != s->job->id || jsm_load_record(m, key, value) != JSM_LOAD_OK) {
            return false;
        }
        /* The job itself is never placed, because unloading it would end its bulk operation. */
        const struct jsm_job placed = jsm_job_copy_in_state(s->job, s->state);
        jsm_view_job(m, &placed, out);
        return true;
    }
    if (is_loaded[kind] || (kind == JSM_RECORD_GATE &&
                            jsm_salvage_record(key, value).kind == JSM_SALVAGED_GROUP_PAUSE)) {
        return jsm_load_record(m, key, value) == JSM_LOAD_OK;
    }
    struct jsm_load l = {.m = m, .a = numbers.a, .hash = jsm_record_hash(key, value)};
    m->digest_work += l.hash;
    if (kind != JSM_RECORD_JOB || numbers.b != 0) { /* a body without a job is a result's */
        return true;
    }
    if (!s->has_all_tubes && !jsm_load_order_tubes(m)) {
        return false;
    }
    s->has_all_tubes = true;
    cb_reader_init(&l.r, value);
    s->job = jsm_job_load(&l, &s->state);
    return s->job != NULL;
}

bool jsm_stream_done(struct jsm_stream *s, uint64_t digest)
{
    struct jsm *m = s->machine;
    return unload_job(s) && m->digest_work == digest && jsm_load_order_tubes(m) &&
           jsm_on_load_done(m);
}
