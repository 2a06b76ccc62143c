#include "node/jsm/queue/stored.h"

#include "node/jsm/queue/machine.h"

static void write_be64(uint8_t *p, uint64_t v)
{
    for (unsigned i = 0; i < 8; i++) {
        p[i] = (uint8_t)(v >> (56 - 8 * i));
    }
}

void jsm_key_write(uint8_t key[JSM_KEY_SIZE], enum jsm_record_kind kind, uint64_t a, uint64_t b)
{
    key[0] = (uint8_t)kind;
    if (kind == JSM_RECORD_GATE) {
        key[0] = JSM_RECORD_TUBE;
    } else if (kind == JSM_RECORD_PATTERN_PAUSE) {
        key[0] = JSM_RECORD_GLOBALS;
    }
    write_be64(key + 1, a);
    write_be64(key + 9, b);
}

void jsm_key_of_stored(const struct jsm_stored *s, uint8_t key[JSM_KEY_SIZE])
{
    const struct jsm_record_type *type = jsm_record_types[s->kind];
    const struct jsm_record_key k = type->key != NULL ? type->key(s) : (struct jsm_record_key){0};
    jsm_key_write(key, (enum jsm_record_kind)s->kind, k.a, k.b);
}

uint64_t jsm_record_hash(struct cb_span key, struct cb_span value)
{
    return cb_hash_seeded(value.ptr, value.len, cb_hash(key.ptr, key.len));
}

void jsm_stored_init(struct jsm_stored *s, enum jsm_record_kind kind)
{
    *s = (struct jsm_stored){.dirty_pos = JSM_CLEAN, .kind = (uint8_t)kind};
}

static uint64_t estimate(const struct jsm_stored *s)
{
    const struct jsm_record_type *type = jsm_record_types[s->kind];
    return type->fixed_size + (type->variable_size != NULL ? type->variable_size(s) : 0);
}

/* Returns true if a change of this object is worth a flush of its own (jsm_has_news). */
static bool is_news(const struct jsm_stored *s)
{
    return s->kind == JSM_RECORD_JOB || s->kind == JSM_RECORD_TUBE ||
           (!s->in_store && s->kind != JSM_RECORD_GLOBALS);
}

static void set_dirty_cap(struct jsm *m, uint32_t cap)
{
    m->dirty = cb_account_realloc(&m->memory.jobs, m->dirty, m->dirty_cap * sizeof(*m->dirty),
                                  cap * sizeof(*m->dirty));
    m->dirty_cap = cap;
}

void jsm_mark(struct jsm *m, struct jsm_stored *s)
{
    if (s->dirty_pos != JSM_CLEAN) {
        return;
    }
    if (m->n_dirty == m->dirty_cap) {
        set_dirty_cap(m, m->dirty_cap == 0 ? 64 : m->dirty_cap * 2);
    }
    s->dirty_pos = m->n_dirty;
    m->dirty[m->n_dirty++] = s;
    m->dirty_bytes += estimate(s);
    m->n_news += is_news(s);
    m->has_urgent_news |= s->kind == JSM_RECORD_JOB && !s->in_store;
}

void jsm_record_delete_key(
    struct jsm *m, uint64_t hash, enum jsm_record_kind kind, uint64_t a, uint64_t b)
{
    uint8_t *key = cb_buf_reserve(&m->gone, JSM_KEY_SIZE);
    jsm_key_write(key, kind, a, b);
    cb_buf_commit(&m->gone, JSM_KEY_SIZE);
    m->digest_work -= hash;
    m->n_news += kind == JSM_RECORD_JOB; /* a body; not a result */
}

void jsm_record_delete(struct jsm *m, struct jsm_stored *s)
{
    if (s->dirty_pos != JSM_CLEAN) {
        struct jsm_stored *last = m->dirty[--m->n_dirty];
        m->dirty[s->dirty_pos] = last;
        last->dirty_pos = s->dirty_pos;
        s->dirty_pos = JSM_CLEAN;
        uint64_t size = estimate(s);
        m->dirty_bytes -= size < m->dirty_bytes ? size : m->dirty_bytes;
        m->n_news -= is_news(s);
    }
    if (s->in_store) {
        uint8_t *key = cb_buf_reserve(&m->gone, JSM_KEY_SIZE);
        jsm_key_of_stored(s, key);
        cb_buf_commit(&m->gone, JSM_KEY_SIZE);
        m->digest_work -= s->hash;
        m->n_news++;
        s->in_store = false;
    }
}

void jsm_changes_clear(struct jsm *m)
{
    for (uint32_t i = 0; i < m->n_dirty; i++) {
        m->dirty[i]->dirty_pos = JSM_CLEAN;
    }
    if (m->n_dirty < m->dirty_cap / 8) {
        set_dirty_cap(m, m->dirty_cap / 2);
    }
    m->n_dirty = 0;
    m->dirty_bytes = 0;
    m->n_news = 0;
    m->has_urgent_news = false;
    m->state_digest = m->digest_work;
}

uint64_t jsm_dirty_bytes(const struct jsm *m)
{
    return m->dirty_bytes + cb_buf_len(&m->gone);
}

uint64_t jsm_news_count(const struct jsm *m)
{
    return m->n_news;
}

bool jsm_has_news(const struct jsm *m)
{
    return m->n_news > 0;
}

bool jsm_has_urgent_news(const struct jsm *m)
{
    return m->has_urgent_news && jsm_has_news(m);
}

uint64_t jsm_state_digest(const struct jsm *m)
{
    return m->state_digest;
}
