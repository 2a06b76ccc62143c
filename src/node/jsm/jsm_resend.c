/* The puts that dedup-window remembers. They outlive their jobs and their tubes. */
#include "node/jsm/jsm_load.h"

/* A busy cluster purges with the entries that it writes anyway. */
#define PURGE_DELAY_NS (10 * CB_NS_PER_S)

static struct jsm_resend *resend_of(const struct cb_heap_node *n)
{
    return n != NULL ? CB_CONTAINER(n, struct jsm_resend, node) : NULL;
}

static bool resend_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_resend *x = CB_CONTAINER(a, const struct jsm_resend, node);
    const struct jsm_resend *y = CB_CONTAINER(b, const struct jsm_resend, node);
    return x->until_ns != y->until_ns ? x->until_ns < y->until_ns : x->seq < y->seq;
}

/* A put replaces another digest in its slot. That can hide a resend, but never makes one up. */
static uint64_t slot_of(const uint8_t digest[CB_SHA256_SIZE])
{
    return cb_load_le(digest, sizeof(uint64_t));
}

void jsm_resends_init(struct jsm *m)
{
    cb_heap_init(&m->resends, resend_less);
    cb_map_init(&m->resends_by_digest);
}

void jsm_resends_fini(struct jsm *m)
{
    for (uint32_t i = 0; i < m->resends.len; i++) {
        cb_free(resend_of(m->resends.nodes[i]));
    }
    cb_heap_fini(&m->resends);
    cb_map_fini(&m->resends_by_digest);
}

static struct jsm_resend *
add(struct jsm *m, const struct jsm_resend *fields, const uint8_t digest[CB_SHA256_SIZE])
{
    struct jsm_resend *r = cb_memdup(fields, sizeof(*r));
    jsm_stored_init(&r->stored, JSM_RECORD_RESEND);
    memcpy(r->digest, digest, CB_SHA256_SIZE);
    cb_heap_node_init(&r->node);
    cb_heap_insert(&m->resends, &r->node);
    cb_map_put(&m->resends_by_digest, slot_of(digest), r);
    return r;
}

static void forget(struct jsm *m, struct jsm_resend *r)
{
    jsm_forget(m, &r->stored);
    cb_heap_remove(&m->resends, &r->node);
    cb_free(cb_map_remove(&m->resends_by_digest, slot_of(r->digest)));
}

uint64_t
jsm_resend_find(const struct jsm *m, const uint8_t digest[CB_SHA256_SIZE], uint64_t window_ns)
{
    const struct jsm_resend *r = cb_map_get(&m->resends_by_digest, slot_of(digest));
    /* The window may have changed since the first put. Both must cover this one. */
    bool matches = r != NULL && memcmp(r->digest, digest, CB_SHA256_SIZE) == 0 &&
                   m->now_ns < r->until_ns && m->now_ns - r->put_ns < window_ns;
    return matches ? r->id : 0;
}

void jsm_resend_remember(struct jsm *m,
                         const uint8_t digest[CB_SHA256_SIZE],
                         uint64_t window_ns,
                         uint64_t id)
{
    struct jsm_resend *old = cb_map_get(&m->resends_by_digest, slot_of(digest));
    if (old != NULL || m->resends.len == CB_RESENDS_MAX) {
        forget(m, old != NULL ? old : resend_of(cb_heap_top(&m->resends)));
    }
    const struct jsm_resend fields = {.seq = m->next_seq++,
                                      .id = id,
                                      .put_ns = m->now_ns,
                                      .until_ns = jsm_time_add(m->now_ns, window_ns)};
    jsm_mark(m, &add(m, &fields, digest)->stored);
}

void jsm_resends_purge(struct jsm *m)
{
    for (uint32_t n = 0; n < m->steps_max; n++) {
        struct jsm_resend *first = resend_of(cb_heap_top(&m->resends));
        if (first == NULL || first->until_ns > m->now_ns) {
            return;
        }
        forget(m, first);
    }
}

uint64_t jsm_resends_purge_ns(const struct jsm *m)
{
    const struct jsm_resend *first = resend_of(cb_heap_top(&m->resends));
    return first != NULL ? jsm_time_add(first->until_ns, PURGE_DELAY_NS) : JSM_NEVER;
}

void jsm_resend_encode(const struct jsm_resend *r, struct cb_buf *out)
{
    cb_put_varint(out, r->id);
    cb_put_varint(out, r->put_ns);
    cb_put_varint(out, r->until_ns);
    cb_put_bytes(out, cb_span(r->digest, CB_SHA256_SIZE));
}

bool jsm_resend_load(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct jsm_resend fields = {.seq = l->a, .id = cb_get_varint_max(&l->r, m->next_job_id - 1)};
    fields.put_ns = cb_get_varint_max(&l->r, m->now_ns);
    fields.until_ns = cb_get_varint_max(&l->r, JSM_NEVER - 1);
    struct cb_span digest = cb_get_bytes(&l->r, CB_SHA256_SIZE);
    if (!cb_reader_done(&l->r) || m->level < JSM_LEVEL_OPERATOR || digest.len != CB_SHA256_SIZE ||
        fields.id == 0 || l->a >= m->next_seq || l->b != 0 || m->resends.len == CB_RESENDS_MAX ||
        cb_map_get(&m->resends_by_digest, slot_of(digest.ptr)) != NULL) {
        return false;
    }
    jsm_load_stored(l, &add(m, &fields, digest.ptr)->stored);
    return true;
}
