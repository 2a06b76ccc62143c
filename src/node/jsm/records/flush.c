/* Hands the changed records to the store. The state digest is the sum of the hashes of all records,
 * so it depends on what is stored, and not on the order or the grouping of the flushes. */
#include "node/jsm/records/records.h"

struct flush {
    struct jsm *m;
    const struct jsm_record_sink *sink; /* NULL: it only computes the digest, and changes nothing */
    uint64_t digest;
    struct cb_buf value; /* reused */
};

/* Writes the record and adds it to the digest. Returns its hash. */
static uint64_t put_value(struct flush *d, const uint8_t key[JSM_KEY_SIZE], struct cb_span value)
{
    struct cb_span k = cb_span(key, JSM_KEY_SIZE);
    if (d->sink != NULL) {
        d->sink->put(d->sink->data, k, value);
    }
    uint64_t hash = jsm_record_hash(k, value);
    d->digest += hash;
    return hash;
}

static void flush_body(struct flush *d, uint64_t job_id, struct jsm_body *b)
{
    if (b->in_store || b->is_counted) {
        return;
    }
    uint8_t key[JSM_KEY_SIZE];
    jsm_key_write(key, JSM_RECORD_JOB, job_id, 1);
    (void)put_value(d, key, jsm_body_span(b)); /* jsm_body_hash computes it again */
    b->in_store = d->sink != NULL;
    b->is_counted = d->sink == NULL; /* its job and its results share it */
}

/* Returns the number of the first result that has no record yet. */
static uint64_t first_new_result(const struct jsm_session *s)
{
    return (s->stored_to > s->acked_result ? s->stored_to : s->acked_result) + 1;
}

static void flush_results(struct flush *d, struct jsm_session *s)
{
    for (uint64_t n = first_new_result(s); n <= s->last_result; n++) {
        struct jsm_pending_result *k = jsm_session_pending(s, n);
        uint8_t key[JSM_KEY_SIZE];
        jsm_key_write(key, JSM_RECORD_RESULT, s->id, n);
        cb_buf_clear(&d->value);
        jsm_result_encode(k, &d->value);
        uint64_t hash = put_value(d, key, cb_buf_span(&d->value));
        k->hash = d->sink != NULL ? hash : k->hash;
        if (k->body != NULL) {
            flush_body(d, k->id, k->body);
        }
    }
    s->stored_to = d->sink != NULL ? s->last_result : s->stored_to;
}

static struct jsm_job *as_job(struct jsm_stored *s)
{
    return CB_CONTAINER(s, struct jsm_job, stored);
}

static struct jsm_session *as_session(struct jsm_stored *s)
{
    return CB_CONTAINER(s, struct jsm_session, stored);
}

static void flush_one(struct flush *d, struct jsm_stored *s)
{
    uint8_t key[JSM_KEY_SIZE];
    jsm_key_of_stored(s, key);
    cb_buf_clear(&d->value);
    jsm_record_types[s->kind]->encode(s, &d->value);
    d->digest -= s->in_store ? s->hash : 0;
    uint64_t hash = put_value(d, key, cb_buf_span(&d->value));
    if (d->sink != NULL) {
        s->hash = hash;
        s->in_store = true;
    }
    if (s->kind == JSM_RECORD_JOB) {
        flush_body(d, as_job(s)->id, as_job(s)->body);
        if (d->sink != NULL) {
            jsm_body_list(d->m, as_job(s));
        }
    } else if (s->kind == JSM_RECORD_SESSION) {
        flush_results(d, as_session(s));
    }
}

void jsm_drain(struct jsm *m, const struct jsm_record_sink *sink)
{
    struct flush d = {.m = m, .sink = sink, .digest = m->digest_work, .value = CB_BUF_NULL};
    struct cb_span gone = cb_buf_span(&m->gone);
    for (size_t at = 0; at < gone.len; at += JSM_KEY_SIZE) {
        sink->del(sink->data, cb_span(gone.ptr + at, JSM_KEY_SIZE));
    }
    cb_buf_clear(&m->gone);
    cb_buf_shrink(&m->gone, 64 * CB_KIB);
    for (uint32_t i = 0; i < m->n_dirty; i++) {
        flush_one(&d, m->dirty[i]);
    }
    m->digest_work = d.digest;
    jsm_changes_clear(m);
    cb_buf_fini(&d.value);
}

static void uncount_bodies(struct jsm_stored *s)
{
    if (s->kind == JSM_RECORD_JOB) {
        as_job(s)->body->is_counted = false;
    } else if (s->kind == JSM_RECORD_SESSION) {
        struct jsm_session *of = as_session(s);
        for (uint64_t n = first_new_result(of); n <= of->last_result; n++) {
            struct jsm_pending_result *k = jsm_session_pending(of, n);
            if (k->body != NULL) {
                k->body->is_counted = false;
            }
        }
    }
}

uint64_t jsm_digest_of_records(struct jsm *m)
{
    struct flush d = {.m = m, .digest = m->digest_work, .value = CB_BUF_NULL};
    for (uint32_t i = 0; i < m->n_dirty; i++) {
        flush_one(&d, m->dirty[i]);
    }
    for (uint32_t i = 0; i < m->n_dirty; i++) {
        uncount_bodies(m->dirty[i]);
    }
    cb_buf_fini(&d.value);
    return d.digest;
}
