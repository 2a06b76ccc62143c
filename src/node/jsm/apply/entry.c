/* One log entry: first what is due at its stamp, then its items, then leftover work. */
#include "node/jsm/apply/apply.h"
#include "node/jsm/features/activity.h"
#include "node/jsm/features/capacity.h"
#include "node/jsm/features/expiry.h"
#include "node/jsm/records/records.h"
#include "node/jsm/seam/seam.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
              "digests are taken over little-endian words");

static void digest_item(struct jsm *m, const struct jsm_item *item)
{
    enum { ITEM_WORDS = 8 };
    uint64_t words[ITEM_WORDS + CB_COMMAND_DIGEST_MAX];
    words[0] = item->kind;
    words[1] = item->session;
    words[2] = item->number;
    words[3] = item->counter;
    words[4] = item->incarnation.started_ns;
    words[5] = item->incarnation.random;
    words[6] = cb_hash(item->name.ptr, item->name.len);
    bool are_empty = item->name.len == 0 && item->address.len == 0; /* as in every request */
    words[7] = are_empty ? words[6] : cb_hash(item->address.ptr, item->address.len);
    jsm_digest_fold(m, words, ITEM_WORDS + cb_command_digest(&item->command, words + ITEM_WORDS));
    if (item->kind == JSM_ITEM_CAPACITY) {
        const uint64_t capacity[] = {item->capacity.jobs, item->capacity.bytes};
        jsm_digest_fold(m, capacity, sizeof(capacity) / sizeof(capacity[0]));
    } else if (item->kind == JSM_ITEM_LOWER_LIMITS) {
        const uint64_t lowered[] = {item->lowered.watches, item->lowered.remembered,
                                    item->lowered.idle_tubes};
        jsm_digest_fold(m, lowered, sizeof(lowered) / sizeof(lowered[0]));
    }
}

static void resume_all(struct jsm *m)
{
    CB_LIST_FOREACH(it, &m->sessions)
    {
        jsm_session_set_status(CB_CONTAINER(it, struct jsm_session, link), true, true);
    }
}

static void apply_request(struct jsm *m, struct jsm_session *s, const struct jsm_item *item)
{
    if (s == NULL || item->number != s->last_request + 1) {
        m->dropped_requests++;
        return;
    }
    s->last_request = item->number;
    jsm_mark(m, &s->stored);
    jsm_session_note_changed(s);
    jsm_apply_request(s, item->number, &item->command);
}

/* The store's limit is on changed records, and a delete changes two. */
static void apply_background_item(struct jsm *m, const struct jsm_item *item)
{
    uint64_t n_news = m->n_news;
    if (item->kind == JSM_ITEM_OPERATION) {
        jsm_apply_operation(m, &item->command);
    } else {
        jsm_expire(m, item->number);
    }
    m->work.background += (uint32_t)cb_max(cb_excess(m->n_news, n_news), 1);
}

static void apply_item(struct jsm *m, const struct jsm_item *item)
{
    struct jsm_session *s = jsm_session_get(m, item->session);
    switch (item->kind) {
    case JSM_ITEM_OPEN:
        jsm_session_open(m, item);
        return;
    case JSM_ITEM_END_SESSION:
        if (s != NULL) {
            jsm_session_note_changed(s);
            jsm_session_end(s);
        }
        return;
    case JSM_ITEM_RESUME:
        resume_all(m);
        return;
    case JSM_ITEM_ATTACHED:
        if (s != NULL) {
            jsm_session_set_status(s, false, false);
        }
        return;
    case JSM_ITEM_DETACHED:
        if (s != NULL) {
            jsm_session_set_status(s, s->is_suspended, true);
        }
        return;
    case JSM_ITEM_TAG:
        if (s != NULL && jsm_has(m, JSM_RULE_SESSION_TAG)) {
            s->tag = (uint32_t)item->number;
            jsm_mark(m, &s->stored);
        }
        return;
    case JSM_ITEM_ACK:
        if (s != NULL) {
            jsm_session_ack(s, item->number);
        }
        return;
    case JSM_ITEM_COUNTS:
        CB_ASSERT(item->counter < JSM_COUNTER_COUNT);
        jsm_count(m, item->counter, item->number);
        return;
    case JSM_ITEM_REQUEST:
        apply_request(m, s, item);
        return;
    case JSM_ITEM_CAPACITY:
        m->admission->capacity = item->capacity;
        m->n_news++;
        return;
    case JSM_ITEM_SPACE:
        m->admission->is_short_of_space = item->number != 0;
        m->n_news++;
        return;
    case JSM_ITEM_CLOCK:
        m->clock_index = m->index;
        m->has_urgent_news = true;
        m->n_news++; /* stored with the wall clock of now, which a replay could not tell */
        return;
    case JSM_ITEM_LEVEL:
        if (item->number > m->level) {
            jsm_set_level(m, item->number, item->name);
            jsm_on_level_raised(m);
            m->n_news++;
        }
        return;
    case JSM_ITEM_OPERATION:
    case JSM_ITEM_EXPIRE_JOB:
        apply_background_item(m, item);
        return;
    case JSM_ITEM_CONN:
        if (s != NULL) {
            jsm_apply_request(s, 0, &item->command);
        }
        return;
    case JSM_ITEM_LOWER_LIMITS:
        if (jsm_has(m, JSM_RULE_LOWERED_LIMITS)) { /* no leader logs one earlier */
            jsm_lower_limits(m, item->lowered);
        }
        return;
    case JSM_ITEM_EXTEND_TTRS: /* begin_entry has read it, because timers run first */
        return;
    case JSM_ITEM_KIND_END:
        break;
    }
    CB_UNREACHABLE("kind of item");
}

/* Timers have at least half of the entry's steps. The items have what is left. */
static void run_due_work(struct jsm *m)
{
    uint32_t half = m->steps_max / 2;
    m->steps = m->steps_max - half;
    jsm_bulk_continue(m);
    m->steps += half;
    jsm_run_due(m);
    jsm_bulk_continue(m);
}

uint32_t jsm_ttr_extension_ms(const struct jsm_entry *entry)
{
    bool extends = entry->n_items > 0 && entry->items[0].kind == JSM_ITEM_EXTEND_TTRS;
    return extends ? (uint32_t)entry->items[0].number : 0;
}

static void begin_entry(struct jsm *m, uint64_t index, const struct jsm_entry *entry)
{
    m->is_checkpoint = index / CB_CHECKPOINT_ENTRIES != m->index / CB_CHECKPOINT_ENTRIES;
    m->index = index;
    m->entry_checksum = 0; /* a replay without checksums must give the same checkpoints */
    m->n_touched = 0;
    m->dropped_requests = 0;
    m->work = (struct jsm_work){0};
    jsm_replies_clear(m);
    cb_buf_clear(&m->replaced);
    if (entry->stamp_ns > m->now_ns) {
        m->now_ns = entry->stamp_ns;
    }
    if (m->n_tubes == 0) {
        (void)jsm_tube_get_or_make(m, cb_span_str("default")); /* it never ends */
    }
    jsm_mark(m, &m->stored);
    m->allowance = entry->allowance.is_set ? entry->allowance.steps : UINT32_MAX;
    m->ttr_extension_ms = jsm_has(m, JSM_RULE_EXTEND_TTRS) ? jsm_ttr_extension_ms(entry) : 0;
    const uint64_t words[] = {index, entry->stamp_ns, entry->n_items, m->allowance};
    jsm_digest_fold(m, words, entry->allowance.is_set ? 4 : 3);
}

void jsm_apply(struct jsm *m, uint64_t index, const struct jsm_entry *entry)
{
    CB_ASSERT(index > m->index);
    uint64_t before_ns = m->now_ns;
    begin_entry(m, index, entry);
    bool is_resume = entry->n_items > 0 && entry->items[0].kind == JSM_ITEM_RESUME;
    if (is_resume) {
        resume_all(m); /* before the timers, or a TTR could end during the failover */
    }
    jsm_activity_entry_begins(m, is_resume, m->now_ns - before_ns);
    run_due_work(m);
    uint32_t n_opens = 0;
    for (uint32_t i = 0; i < entry->n_items; i++) {
        n_opens += entry->items[i].kind == JSM_ITEM_OPEN;
        CB_ASSERT(n_opens <= 1); /* the session id is the index */
        digest_item(m, &entry->items[i]);
        apply_item(m, &entry->items[i]);
        jsm_serve_rechecked(m);
    }
    jsm_serve_rechecked(m);
    jsm_on_items_applied(m);
    jsm_bulk_finish_some(m);
    jsm_serve_rechecked(m);
    jsm_on_entry_applied(m);
    if (m->is_checkpoint) {
        const uint64_t state = jsm_digest_of_records(m);
        jsm_digest_fold(m, &state, 1);
    }
    m->entry_checksum = jsm_has(m, JSM_RULE_ENTRY_CHECKSUM) ? entry->checksum : 0;
}

/* ---- what the last entry has left ---- */

uint64_t jsm_index(const struct jsm *m)
{
    return m->index;
}

uint64_t jsm_stamp_ns(const struct jsm *m)
{
    return m->now_ns;
}

uint32_t jsm_entry_checksum(const struct jsm *m)
{
    return m->entry_checksum;
}

uint64_t jsm_clock_index(const struct jsm *m)
{
    return m->clock_index;
}

uint64_t jsm_log_digest(const struct jsm *m)
{
    return m->log_digest;
}

bool jsm_checkpoint(const struct jsm *m, uint64_t *digest)
{
    *digest = m->log_digest;
    return m->is_checkpoint;
}

uint64_t jsm_dropped_requests(const struct jsm *m)
{
    return m->dropped_requests;
}

const uint64_t *jsm_touched_sessions(const struct jsm *m, uint32_t *n)
{
    *n = m->n_touched;
    return m->touched;
}

const uint64_t *jsm_replaced_bodies(const struct jsm *m, uint32_t *n)
{
    *n = (uint32_t)(cb_buf_len(&m->replaced) / sizeof(uint64_t));
    return (const void *)cb_buf_span(&m->replaced).ptr;
}

struct jsm_work jsm_read_work(const struct jsm *m)
{
    return m->work;
}
