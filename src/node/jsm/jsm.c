#include "node/jsm/jsm.h"

#include "common/base/cb_hash.h"
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_internal.h"
#include "node/jsm/jsm_schedule_internal.h"
#include "node/jsm/jsm_window.h"

struct jsm *jsm_create(void)
{
    struct jsm *m = cb_calloc(1, sizeof(*m));
    jsm_stored_init(&m->stored, JSM_RECORD_GLOBALS);
    m->next_job_id = 1;
    m->next_tube_id = 1;
    m->next_seq = 1;
    m->steps_max = CB_DUE_PER_ENTRY_MAX;
    m->bounds = jsm_default_limits;
    m->level = JSM_LEVEL_FIRST;
    struct cb_account *memory = &m->memory.jobs;
    cb_map_init_charged(&m->jobs, memory);
    cb_pool_init(&m->job_pool, sizeof(struct jsm_job), memory);
    jsm_bodies_init(m);
    jsm_tubes_init(m);
    cb_map_init_charged(&m->sessions_by_id, memory);
    cb_map_init_charged(&m->loading_bodies, memory);
    cb_list_init(&m->sessions);
    cb_list_init(&m->ended);
    cb_list_init(&m->sources);
    cb_map_init_charged(&m->sources_by_token, memory);
    cb_heap_init(&m->due, jsm_timer_less, memory);
    cb_heap_init(&m->handbacks, jsm_handback_less, memory);
    cb_heap_init(&m->settling, jsm_handback_less, memory);
    cb_heap_init(&m->splices, jsm_splice_less, memory);
    cb_buf_init(&m->gone);
    jsm_policies_init(m);
    jsm_windows_init(m);
    jsm_schedules_init(m);
    return m;
}

struct jsm *jsm_create_summary(const struct jsm *m)
{
    struct jsm *s = jsm_create();
    s->index = m->index;
    s->now_ns = m->now_ns;
    s->clock_index = m->clock_index;
    s->log_digest = m->log_digest;
    s->next_job_id = m->next_job_id;
    s->limits = m->limits;
    s->is_short_of_space = m->is_short_of_space;
    s->body_bytes = m->body_bytes;
    s->total_jobs = m->total_jobs;
    s->job_timeouts = m->job_timeouts;
    s->total_connections = m->total_connections;
    memcpy(s->n_state, m->n_state, sizeof(s->n_state));
    memcpy(s->counters, m->counters, sizeof(s->counters));
    jsm_set_level(s, m->level, cb_span_str(m->level_version));
    return s;
}

/* The first entry finds a machine without the default tube unless one was loaded. */
static void ensure_default_tube(struct jsm *m)
{
    if (m->n_tubes == 0) {
        (void)jsm_tube_get_or_make(m, cb_span_str("default")); /* the machine itself keeps it */
    }
}

static void destroy_jobs(struct jsm *m)
{
    cb_map_finish_resize(&m->jobs);
    for (size_t i = 0; i < m->jobs.cap; i++) {
        if (m->jobs.slots[i].value != NULL) {
            jsm_job_destroy(m->jobs.slots[i].value);
        }
    }
}

/* Only a load that failed leaves any. */
static void destroy_unclaimed_bodies(struct jsm *m)
{
    cb_map_finish_resize(&m->loading_bodies);
    for (size_t i = 0; i < m->loading_bodies.cap; i++) {
        struct jsm_body *b = m->loading_bodies.slots[i].value;
        if (b != NULL && b->refs == 0) {
            jsm_body_free(m, b);
        }
    }
}

void jsm_destroy(struct jsm *m)
{
    if (m == NULL) {
        return;
    }
    destroy_unclaimed_bodies(m); /* before the results that claimed others free those */
    jsm_windows_fini(m);         /* before the connections that list its puts */
    CB_LIST_FOREACH_SAFE(it, tmp, &m->sessions)
    {
        jsm_session_destroy(CB_CONTAINER(it, struct jsm_session, link));
    }
    CB_LIST_FOREACH_SAFE(it, tmp, &m->ended)
    {
        jsm_session_destroy(CB_CONTAINER(it, struct jsm_session, link));
    }
    destroy_jobs(m);
    jsm_sources_fini(m);
    jsm_schedules_fini(m);
    jsm_tubes_fini(m);
    jsm_policies_fini(m);
    cb_map_fini(&m->jobs);
    cb_pool_fini(&m->job_pool);
    jsm_bodies_fini(m);
    cb_map_fini(&m->sessions_by_id);
    cb_map_fini(&m->loading_bodies);
    cb_heap_fini(&m->due);
    cb_heap_fini(&m->handbacks);
    cb_heap_fini(&m->settling);
    cb_heap_fini(&m->splices);
    cb_buf_fini(&m->gone);
    jsm_replies_clear(m);
    cb_buf_fini(&m->replies);
    cb_buf_fini(&m->replaced);
    cb_account_free(&m->memory.jobs, m->touched, m->touched_cap * sizeof(*m->touched));
    cb_account_free(&m->memory.jobs, m->dirty, m->dirty_cap * sizeof(*m->dirty));
    CB_ASSERT(memcmp(&m->memory, &(struct jsm_accounts){0}, sizeof(m->memory)) == 0);
    cb_free(m);
}

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
               "digests are taken over little-endian words");

void jsm_digest_fold(struct jsm *m, const uint64_t *words, uint32_t n)
{
    m->log_digest = cb_hash_seeded(words, n * sizeof(*words), m->log_digest);
}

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
        const uint64_t limits[] = {item->capacity.jobs, item->capacity.bytes};
        jsm_digest_fold(m, limits, sizeof(limits) / sizeof(limits[0]));
    } else if (item->kind == JSM_ITEM_LOWER_LIMITS) {
        const uint64_t quotas[] = {item->lowered.watches, item->lowered.remembered,
                                   item->lowered.idle_tubes};
        jsm_digest_fold(m, quotas, sizeof(quotas) / sizeof(quotas[0]));
    }
}

/* Design D3: a larger incarnation of the name takes over at once; an equal one is open already. */
static void open_session(struct jsm *m, const struct jsm_item *item)
{
    struct jsm_session *old = jsm_session_find(m, item->name);
    if (old != NULL) {
        struct jsm_incarnation a = old->incarnation;
        struct jsm_incarnation b = item->incarnation;
        jsm_session_touch(old);
        bool is_later =
            b.started_ns != a.started_ns ? b.started_ns > a.started_ns : b.random > a.random;
        if (!is_later) {
            return;
        }
        jsm_session_end(old);
    }
    if (m->n_sessions >= CB_SESSIONS_MAX) {
        return;
    }
    struct jsm_session *s = jsm_session_create(m, m->index, item->name, item->address);
    s->incarnation = item->incarnation;
    jsm_mark(m, &s->stored);
    jsm_session_touch(s);
}

static void resume_all(struct jsm *m)
{
    CB_LIST_FOREACH(it, &m->sessions)
    {
        jsm_session_set_link(CB_CONTAINER(it, struct jsm_session, link), true, true);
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
    jsm_session_touch(s);
    jsm_request(s, item->number, &item->command);
}

static void apply_item(struct jsm *m, const struct jsm_item *item)
{
    struct jsm_session *s = jsm_session_get(m, item->session);
    switch (item->kind) {
    case JSM_ITEM_OPEN:
        open_session(m, item);
        return;
    case JSM_ITEM_END_SESSION:
        if (s != NULL) {
            jsm_session_touch(s);
            jsm_session_end(s);
        }
        return;
    case JSM_ITEM_RESUME:
        resume_all(m);
        return;
    case JSM_ITEM_ATTACHED:
        if (s != NULL) {
            jsm_session_set_link(s, false, false);
        }
        return;
    case JSM_ITEM_DETACHED:
        if (s != NULL) {
            jsm_session_set_link(s, s->is_suspended, true);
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
        m->limits = item->capacity;
        m->n_news++;
        return;
    case JSM_ITEM_SPACE:
        m->is_short_of_space = item->number != 0;
        m->n_news++;
        return;
    case JSM_ITEM_CLOCK:
        m->clock_index = m->index;
        m->n_news++; /* stored with the wall clock of now, which a replay could not tell */
        return;
    case JSM_ITEM_LEVEL:
        if (item->number > m->level) {
            jsm_set_level(m, item->number, item->name);
            jsm_gate_level_raised(m);
            m->n_news++;
        }
        return;
    case JSM_ITEM_OPERATION:
        jsm_operate(m, &item->command);
        return;
    case JSM_ITEM_CONN:
        if (s != NULL) {
            jsm_request(s, 0, &item->command);
        }
        return;
    case JSM_ITEM_EXPIRE_JOB:
        jsm_expire(m, item->number);
        return;
    case JSM_ITEM_LOWER_LIMITS:
        if (jsm_has(m, JSM_RULE_LOWERED_LIMITS)) { /* no leader logs one earlier */
            m->quotas = item->lowered;
        }
        return;
    case JSM_ITEM_KIND_END:
        break;
    }
    CB_UNREACHABLE("kind of item");
}

/* What time brings has at least half of the entry's steps; the items have what is left. */
static void run_begin(struct jsm *m)
{
    uint32_t half = m->steps_max / 2;
    m->steps = m->steps_max - half;
    jsm_lazy_begin(m);
    m->steps += half;
    jsm_run_due(m);
    jsm_lazy_begin(m);
}

void jsm_apply(struct jsm *m, uint64_t index, const struct jsm_entry *entry)
{
    CB_ASSERT(index > m->index);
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
    ensure_default_tube(m);
    jsm_mark(m, &m->stored);
    const uint64_t words[] = {index, entry->stamp_ns, entry->n_items};
    jsm_digest_fold(m, words, 3);
    if (entry->n_items > 0 && entry->items[0].kind == JSM_ITEM_RESUME) {
        resume_all(m); /* also what came due since the last leader's last entry does not expire */
    }
    run_begin(m);
    uint32_t n_opens = 0;
    for (uint32_t i = 0; i < entry->n_items; i++) {
        n_opens += entry->items[i].kind == JSM_ITEM_OPEN;
        CB_ASSERT(n_opens <= 1); /* the session id is the index */
        digest_item(m, &entry->items[i]);
        apply_item(m, &entry->items[i]);
        jsm_gate_serve(m);
    }
    jsm_gate_serve(m);
    jsm_groups_catch_up(m);
    jsm_lazy_finish(m);
    jsm_gate_serve(m);
    jsm_windows_purge(m);
    jsm_gate_forget_idle(m);
    jsm_expiry_index_some(m);
    if (m->is_checkpoint) {
        const uint64_t state = jsm_digest_of_records(m);
        jsm_digest_fold(m, &state, 1);
    }
    m->entry_checksum = jsm_has(m, JSM_RULE_ENTRY_CHECKSUM) ? entry->checksum : 0;
}

bool jsm_checkpoint(const struct jsm *m, uint64_t *digest)
{
    *digest = m->log_digest;
    return m->is_checkpoint;
}

void jsm_set_steps(struct jsm *m, uint32_t steps)
{
    CB_ASSERT(steps > 0);
    m->steps_max = steps;
}

bool jsm_is_settling(const struct jsm *m)
{
    return m->splices.len > 0 || m->settling.len > 0 || m->handbacks.len > 0;
}

uint64_t jsm_index(const struct jsm *m)
{
    return m->index;
}

uint32_t jsm_entry_checksum(const struct jsm *m)
{
    return m->entry_checksum;
}

uint64_t jsm_stamp_ns(const struct jsm *m)
{
    return m->now_ns;
}

struct jsm_capacity jsm_capacity_now(const struct jsm *m)
{
    return m->limits;
}

uint64_t jsm_clock_index(const struct jsm *m)
{
    return m->clock_index;
}

_Static_assert(JSM_RULE_END <= 64, "a machine keeps its rules in one word");

uint32_t jsm_rule_level(enum jsm_rule rule)
{
    static const uint8_t levels[JSM_RULE_END] = {
#define JSM_RULE(name, level, below) level,
#include "node/jsm/jsm_rule.def"
    };
    return levels[rule];
}

bool jsm_read_rule(const struct jsm *m, enum jsm_rule rule)
{
    return jsm_has(m, rule);
}

void jsm_invert_rule(struct jsm *m, enum jsm_rule rule)
{
    m->inverted_rules ^= UINT64_C(1) << rule;
    m->rules ^= UINT64_C(1) << rule;
}

void jsm_set_level(struct jsm *m, uint64_t level, struct cb_span version)
{
    CB_ASSERT(level <= UINT32_MAX && version.len <= JSM_VERSION_MAX);
    m->level = (uint32_t)level;
    m->rules = m->inverted_rules;
    for (unsigned rule = 0; rule < JSM_RULE_END; rule++) {
        m->rules ^= (uint64_t)(level >= jsm_rule_level((enum jsm_rule)rule)) << rule;
    }
    memset(m->level_version, 0, sizeof(m->level_version));
    if (version.len > 0) {
        memcpy(m->level_version, version.ptr, version.len);
    }
}

uint32_t jsm_level(const struct jsm *m)
{
    return m->level;
}

const char *jsm_level_version(const struct jsm *m)
{
    return m->level_version;
}

bool jsm_is_short_of_space(const struct jsm *m)
{
    return m->is_short_of_space;
}

uint64_t jsm_job_count(const struct jsm *m)
{
    return m->jobs.len;
}

uint64_t jsm_puts_refused(const struct jsm *m)
{
    return m->puts_refused;
}

uint64_t jsm_body_bytes(const struct jsm *m)
{
    return m->body_bytes;
}

uint64_t jsm_log_digest(const struct jsm *m)
{
    return m->log_digest;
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
