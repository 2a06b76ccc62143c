#include "node/jsm/queue/body.h"

#include "node/jsm/queue/job.h"

/* These limit the ids of the eviction queue that are checked for each new one, and that are passed
 * over in one eviction. Each is a lookup: a million at once would stop the loop for 0.2 s. */
#define SIFT_STEP 16
#define PASS_MAX 32768
/* The memory that an empty eviction queue keeps. */
#define QUEUE_KEEP (64 * CB_KIB)

/* An evicted body is in a pool, where it needs no header. */
struct evicted {
    struct jsm_body body;
    uint64_t hash; /* of its record */
};

static_assert(sizeof(struct evicted) <= JSM_BODY_EVICT_MIN, "an eviction saves memory");
static_assert(JSM_BODY_KEY_SIZE == JSM_KEY_SIZE, "jsm.h repeats the size of a key");

void jsm_bodies_init(struct jsm *m)
{
    cb_pool_init(&m->evicted_pool, sizeof(struct evicted), &m->memory.jobs);
    cb_buf_init(&m->sifted);
    cb_buf_init(&m->evictable);
}

void jsm_bodies_fini(struct jsm *m)
{
    cb_pool_fini(&m->evicted_pool);
    cb_buf_fini(&m->sifted);
    cb_buf_fini(&m->evictable);
}

static struct evicted *as_evicted(const struct jsm_body *b)
{
    CB_ASSERT(b->is_evicted);
    return CB_CONTAINER(b, struct evicted, body);
}

static uint8_t *bytes_of(const struct jsm_body *b)
{
    CB_ASSERT(!b->is_evicted);
    return (uint8_t *)(uintptr_t)(b + 1);
}

struct jsm_body *jsm_body_create(struct jsm *m, struct cb_span bytes)
{
    CB_ASSERT(bytes.len <= CB_JOB_SIZE_MAX);
    struct jsm_body *b = cb_account_malloc(&m->memory.jobs, sizeof(*b) + bytes.len);
    *b = (struct jsm_body){.refs = 1, .len = (uint32_t)bytes.len};
    m->resident_bytes += bytes.len;
    m->small_bytes += bytes.len < JSM_BODY_EVICT_MIN ? bytes.len : 0;
    if (bytes.len > 0) {
        memcpy(bytes_of(b), bytes.ptr, bytes.len);
    }
    return b;
}

static struct jsm_body *create_evicted(struct jsm *m, uint32_t refs, uint32_t len, uint64_t hash)
{
    struct evicted *a = cb_pool_take(&m->evicted_pool);
    a->body = (struct jsm_body){.refs = refs, .len = len, .in_store = true, .is_evicted = true};
    a->hash = hash;
    m->n_evicted++;
    return &a->body;
}

struct jsm_body *jsm_body_load(struct jsm *m, struct cb_span bytes, uint64_t hash)
{
    bool stays =
        m->body_cache == 0 || bytes.len < JSM_BODY_EVICT_MIN ||
        (m->resident_bytes <= m->body_cache && bytes.len <= m->body_cache - m->resident_bytes);
    struct jsm_body *b =
        stays ? jsm_body_create(m, bytes) : create_evicted(m, 1, (uint32_t)bytes.len, hash);
    b->in_store = true;
    return b;
}

void jsm_body_free(struct jsm *m, struct jsm_body *b)
{
    if (b->is_evicted) {
        m->n_evicted--;
        cb_pool_give(&m->evicted_pool, as_evicted(b));
        return;
    }
    m->resident_bytes -= b->len;
    m->small_bytes -= b->len < JSM_BODY_EVICT_MIN ? b->len : 0;
    cb_account_free(&m->memory.jobs, b, sizeof(*b) + b->len);
}

struct jsm_body *jsm_body_ref(struct jsm_body *b)
{
    CB_ASSERT(b->refs > 0);
    b->refs++;
    return b;
}

void jsm_body_unref(struct jsm *m, struct jsm_body *b, uint64_t job_id)
{
    CB_ASSERT(b->refs > 0);
    if (--b->refs > 0) {
        return;
    }
    if (b->in_store) {
        jsm_record_delete_key(m, jsm_body_hash(job_id, b), JSM_RECORD_JOB, job_id, 1);
    }
    jsm_body_free(m, b);
}

struct cb_span jsm_body_span(const struct jsm_body *b)
{
    return cb_span(b->is_evicted ? NULL : bytes_of(b), b->len);
}

uint64_t jsm_body_hash(uint64_t job_id, const struct jsm_body *b)
{
    uint8_t key[JSM_KEY_SIZE];
    if (b->is_evicted) {
        return as_evicted(b)->hash;
    }
    jsm_key_write(key, JSM_RECORD_JOB, job_id, 1);
    return jsm_record_hash(cb_span(key, sizeof(key)), jsm_body_span(b));
}

void jsm_body_key(uint64_t job_id, uint8_t key[JSM_BODY_KEY_SIZE])
{
    jsm_key_write(key, JSM_RECORD_JOB, job_id, 1);
}

/* ---- the eviction queue: job ids in `sifted` and then in `evictable`, oldest first ---- */

static void push(struct cb_buf *ids, uint64_t job_id)
{
    cb_buf_append(ids, &job_id, sizeof(job_id));
}

static uint64_t pop(struct cb_buf *ids)
{
    uint64_t job_id;
    memcpy(&job_id, cb_buf_span(ids).ptr, sizeof(job_id));
    cb_buf_consume(ids, sizeof(job_id));
    return job_id;
}

static size_t queue_len(const struct jsm *m)
{
    return (cb_buf_len(&m->sifted) + cb_buf_len(&m->evictable)) / sizeof(uint64_t);
}

/* Returns NULL if the job is gone, or its body is no longer listed. */
static struct jsm_job *listed_job(const struct jsm *m, uint64_t job_id)
{
    struct jsm_job *j = jsm_job_get(m, job_id);
    return j != NULL && j->body->is_listed ? j : NULL;
}

/* Drops the ids of deleted jobs. A pass begins once they are more than half of the queue. */
static void sift(struct jsm *m)
{
    if (cb_buf_len(&m->sifted) == 0 && queue_len(m) <= 2 * m->n_listed + JSM_EVICT_SLACK) {
        return;
    }
    for (unsigned i = 0; i < SIFT_STEP && cb_buf_len(&m->evictable) > 0; i++) {
        uint64_t job_id = pop(&m->evictable);
        if (listed_job(m, job_id) != NULL) {
            push(&m->sifted, job_id);
        }
    }
    if (cb_buf_len(&m->evictable) == 0) {
        cb_buf_fini(&m->evictable);
        m->evictable = cb_buf_take(&m->sifted);
    }
}

void jsm_body_list(struct jsm *m, const struct jsm_job *j)
{
    struct jsm_body *b = j->body;
    if (m->body_cache == 0 || b->is_listed || b->is_evicted || b->len < JSM_BODY_EVICT_MIN) {
        return;
    }
    CB_ASSERT(b->in_store);
    b->is_listed = true;
    m->n_listed++;
    push(&m->evictable, j->id);
    sift(m);
}

void jsm_body_unlist(struct jsm *m, struct jsm_body *b)
{
    m->n_listed -= b->is_listed;
    b->is_listed = false;
    if (m->n_listed == 0 && m->sifted.cap + m->evictable.cap > QUEUE_KEEP) {
        cb_buf_fini(&m->sifted);
        cb_buf_fini(&m->evictable);
    }
}

void jsm_body_evict(struct jsm *m, struct jsm_job *j)
{
    struct jsm_body *b = j->body;
    CB_ASSERT(b->refs == 1 && b->in_store);
    jsm_body_unlist(m, b);
    j->body = create_evicted(m, 1, b->len, jsm_body_hash(j->id, b));
    jsm_body_free(m, b);
}

/* A body that a result carries stays, because the result is about to be sent. */
void jsm_shed_bodies(struct jsm *m)
{
    if (m->body_cache == 0) {
        return;
    }
    size_t passed = 0;
    for (size_t n = queue_len(m);
         n > 0 && m->n_listed > 0 && passed < PASS_MAX && m->resident_bytes > m->body_cache; n--) {
        uint64_t job_id = pop(cb_buf_len(&m->sifted) > 0 ? &m->sifted : &m->evictable);
        struct jsm_job *j = listed_job(m, job_id);
        if (j == NULL) {
            passed++;
        } else if (j->body->refs > 1) {
            push(&m->evictable, job_id);
        } else {
            jsm_body_evict(m, j);
        }
    }
    cb_buf_shrink(&m->evictable, QUEUE_KEEP);
}

void jsm_keep_bodies(struct jsm *m, uint64_t bytes)
{
    CB_ASSERT(bytes == m->body_cache || m->body_cache != 0 || m->index == 0);
    CB_ASSERT(bytes != 0 || m->index == 0);
    m->body_cache = bytes;
}

struct jsm_body_use jsm_body_use(const struct jsm *m)
{
    return (struct jsm_body_use){.resident_bytes = m->resident_bytes, .n_away = m->n_evicted};
}
