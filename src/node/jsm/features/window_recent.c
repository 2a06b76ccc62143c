/* resend-window: the latest put of each body, also after its reply was received.
 *
 * A proxy that was frozen or cut off reports a put and its failure after the producer has resent it
 * through another proxy. This table then shows that the resend came first. It only prevents
 * duplicates, so it gives way to the remembered puts. */
#include "node/jsm/features/window.h"

/* Limits how late a put can be recognized. A proxy that stays silent for longer than its session
 * timeout, 30 s by default, loses its puts anyway. */
#define KEEP_NS (60 * CB_NS_PER_S)
/* The table gets one part of the limit of remembered puts. Any burst fills it, when its memory is
 * needed for jobs. */
#define LIMIT_PARTS 4

static struct jsm_recent *oldest(const struct jsm *m)
{
    struct cb_list *first = cb_list_first(&m->windows->recent);
    return first != NULL ? CB_CONTAINER(first, struct jsm_recent, link) : NULL;
}

static struct jsm_recent *in_slot(const struct jsm *m, const uint8_t digest[CB_SHA256_SIZE])
{
    return cb_map_get(&m->windows->recent_by_body, jsm_digest_slot(digest));
}

static struct jsm_recent *add(struct jsm *m, const struct jsm_recent *fields)
{
    struct jsm_recent *r = cb_account_malloc(&m->memory.windows, sizeof(*r));
    *r = *fields;
    jsm_stored_init(&r->stored, JSM_RECORD_RECENT_PUT);
    cb_list_push_back(&m->windows->recent, &r->link);
    cb_map_put(&m->windows->recent_by_body, jsm_digest_slot(r->digest), r);
    return r;
}

static void forget(struct jsm *m, struct jsm_recent *r)
{
    (void)cb_map_remove(&m->windows->recent_by_body, jsm_digest_slot(r->digest));
    jsm_record_delete(m, &r->stored);
    cb_list_remove(&r->link);
    cb_account_free(&m->memory.windows, r, sizeof(*r));
}

struct jsm_recent *jsm_recent_find(const struct jsm *m, const uint8_t digest[CB_SHA256_SIZE])
{
    struct jsm_recent *r = in_slot(m, digest);
    return r != NULL && memcmp(r->digest, digest, CB_SHA256_SIZE) == 0 ? r : NULL;
}

/* A full table is normal here, so this does not count as a hit of the limit. */
static bool is_over_limit(const struct jsm *m)
{
    uint64_t n = m->windows->recent_by_body.len;
    return cb_max(m->windows->by_end.len + n, LIMIT_PARTS * n) >
           jsm_limit_now(m, JSM_LIMIT_REMEMBERED);
}

void jsm_recent_note(const struct jsm_put *p, const uint8_t digest[CB_SHA256_SIZE])
{
    struct jsm *m = p->tube->machine;
    struct jsm_recent *earlier = in_slot(m, digest);
    if (earlier != NULL) {
        forget(m, earlier);
    }
    struct jsm_recent fields = {.seq = m->next_seq++,
                                .id = p->id,
                                .put_ns = m->now_ns,
                                .session = p->conn->session->id,
                                .conn_seq = p->conn->seq,
                                .is_unmatched = !p->is_resend};
    memcpy(fields.digest, digest, CB_SHA256_SIZE);
    jsm_mark(m, &add(m, &fields)->stored);
}

void jsm_recent_purge(struct jsm *m, uint32_t max)
{
    struct jsm_recent *r;
    for (uint32_t n = 0; n < max && (r = oldest(m)) != NULL &&
                         (m->now_ns - r->put_ns >= KEEP_NS || is_over_limit(m));
         n++) {
        forget(m, r);
    }
}

uint64_t jsm_recent_purge_ns(const struct jsm *m)
{
    return oldest(m) != NULL ? jsm_time_add(oldest(m)->put_ns, KEEP_NS) : JSM_NEVER;
}

void jsm_recent_fini(struct jsm *m)
{
    while (oldest(m) != NULL) {
        forget(m, oldest(m));
    }
    cb_map_fini(&m->windows->recent_by_body);
}

/* ---- records ---- */

static struct jsm_record_key recent_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){.a = CB_CONTAINER(s, struct jsm_recent, stored)->seq};
}

static void encode_recent(const struct jsm_stored *s, struct cb_buf *out)
{
    const struct jsm_recent *r = CB_CONTAINER(s, struct jsm_recent, stored);
    cb_put_varint(out, r->id);
    cb_put_varint(out, r->put_ns);
    cb_put_varint(out, r->session);
    cb_put_varint(out, r->conn_seq);
    cb_put_varint(out, r->is_unmatched);
    cb_put_bytes(out, cb_span(r->digest, CB_SHA256_SIZE));
}

static bool load_recent(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct jsm_recent fields = {.seq = l->a};
    fields.id = cb_get_varint_max(&l->r, m->next_job_id - 1);
    fields.put_ns = cb_get_varint_max(&l->r, m->now_ns);
    fields.session = cb_get_varint(&l->r);
    fields.conn_seq = cb_get_varint(&l->r);
    fields.is_unmatched = cb_get_varint_max(&l->r, 1) != 0;
    struct cb_span digest = cb_get_bytes(&l->r, CB_SHA256_SIZE);
    if (!cb_reader_done(&l->r) || fields.id == 0 || digest.len != CB_SHA256_SIZE ||
        l->a >= m->next_seq || l->b != 0 || in_slot(m, digest.ptr) != NULL) {
        return false;
    }
    memcpy(fields.digest, digest.ptr, CB_SHA256_SIZE);
    jsm_record_loaded(l, &add(m, &fields)->stored);
    return true;
}

const struct jsm_record_type jsm_recent_put_record = {
    .key = recent_key, .fixed_size = 96, .encode = encode_recent, .load = load_recent};
