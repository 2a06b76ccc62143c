/* resend-window: the latest put of each body, also after its reply was received.
 *
 * A proxy that was frozen or cut off reports a put and its failure after the producer has resent it
 * through another proxy. This table then shows that the resend came first. A put whose resend is
 * overlooked would absorb the next equal put instead. So the table retains what an open put may
 * need, and records how far it has forgotten the rest. */
#include "node/jsm/features/window.h"

/* Limits how late a put can be recognized. It must outlast a series of short outages, because a
 * proxy cannot tell in which of them a client wrote its put. */
#define KEEP_NS (600 * CB_NS_PER_S)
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
    cb_list_push_back(r->is_retained ? &m->windows->retained : &m->windows->recent, &r->link);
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

/* A resend that overtakes the close of its put uses up no put. Each further resend uses up only
 * one, so it inherits that debt, or the put that is left open would absorb a separate one. */
static bool is_resend_ahead(const struct jsm *m, const uint8_t digest[CB_SHA256_SIZE])
{
    const struct jsm_recent *r = jsm_recent_find(m, digest);
    return jsm_has(m, JSM_RULE_RESEND_STAYS_AHEAD) && r != NULL && r->is_unmatched &&
           cb_map_get(&m->windows->open_by_body, jsm_digest_slot(digest)) != NULL;
}

void jsm_recent_note(const struct jsm_put *p, const uint8_t digest[CB_SHA256_SIZE])
{
    struct jsm *m = p->tube->machine;
    bool is_unmatched = !p->is_resend || is_resend_ahead(m, digest);
    struct jsm_recent *earlier = in_slot(m, digest);
    if (earlier != NULL) {
        forget(m, earlier);
    }
    struct jsm_recent fields = {.seq = m->next_seq++,
                                .id = p->id,
                                .put_ns = m->now_ns,
                                .session = p->conn->session->id,
                                .conn_seq = p->conn->seq,
                                .is_unmatched = is_unmatched};
    memcpy(fields.digest, digest, CB_SHA256_SIZE);
    jsm_mark(m, &add(m, &fields)->stored);
}

bool jsm_recent_has_gap(const struct jsm *m, uint64_t ns)
{
    return m->windows->recent_after_ns != 0 && m->now_ns - m->windows->recent_after_ns < ns;
}

void jsm_recent_add_open(struct jsm *m, struct jsm_tracked *t)
{
    uint64_t slot = jsm_digest_slot(t->put.digest);
    struct jsm_tracked *other = cb_map_get(&m->windows->open_by_body, slot);
    if (other != NULL) {
        cb_list_insert_before(&other->same_body, &t->same_body);
    } else {
        cb_list_init(&t->same_body);
        cb_map_put(&m->windows->open_by_body, slot, t);
    }
}

void jsm_recent_remove_open(struct jsm *m, struct jsm_tracked *t)
{
    uint64_t slot = jsm_digest_slot(t->put.digest);
    struct jsm_tracked *next = CB_CONTAINER(t->same_body.next, struct jsm_tracked, same_body);
    struct jsm_recent *r = in_slot(m, t->put.digest);
    cb_list_remove(&t->same_body);
    (void)cb_map_remove(&m->windows->open_by_body, slot);
    if (next != t) {
        cb_map_put(&m->windows->open_by_body, slot, next);
    } else if (r != NULL && r->is_retained) {
        forget(m, r);
    }
}

static void retire(struct jsm *m, struct jsm_recent *r)
{
    m->windows->recent_after_ns = r->put_ns;
    if (cb_map_get(&m->windows->open_by_body, jsm_digest_slot(r->digest)) == NULL) {
        forget(m, r);
        return;
    }
    r->is_retained = true;
    cb_list_remove(&r->link);
    cb_list_push_back(&m->windows->retained, &r->link);
    jsm_mark(m, &r->stored);
}

void jsm_recent_purge(struct jsm *m, uint32_t max)
{
    struct jsm_recent *r;
    for (uint32_t n = 0; n < max && (r = oldest(m)) != NULL &&
                         (m->now_ns - r->put_ns >= KEEP_NS || is_over_limit(m));
         n++) {
        retire(m, r);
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
    CB_LIST_FOREACH_SAFE(it, tmp, &m->windows->retained) /* only after a load that failed */
    {
        forget(m, CB_CONTAINER(it, struct jsm_recent, link));
    }
    cb_map_fini(&m->windows->recent_by_body);
}

/* ---- records ---- */

enum { IS_UNMATCHED = 1, IS_RETAINED = 2 };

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
    cb_put_varint(out, (r->is_unmatched ? IS_UNMATCHED : 0) | (r->is_retained ? IS_RETAINED : 0));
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
    uint64_t flags = cb_get_varint_max(&l->r, IS_UNMATCHED | IS_RETAINED);
    fields.is_unmatched = (flags & IS_UNMATCHED) != 0;
    fields.is_retained = (flags & IS_RETAINED) != 0;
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
