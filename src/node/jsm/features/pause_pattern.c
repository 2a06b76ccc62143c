#include "node/jsm/features/pause_pattern.h"

#include "common/base/cb_tube_name.h"
#include "node/jsm/features/activity.h"
#include "node/jsm/features/namespace.h"

static struct jsm_pattern_pause *pause_of(const struct cb_list *link)
{
    return CB_CONTAINER(link, struct jsm_pattern_pause, link);
}

struct jsm_pattern_pause *jsm_pattern_pause_for(const struct jsm *m, struct cb_span name)
{
    struct jsm_pattern_pause *best = nullptr;
    CB_LIST_FOREACH(it, &m->pattern_pauses)
    {
        struct jsm_pattern_pause *p = pause_of(it);
        if ((best == nullptr || p->len > best->len) && cb_policy_covers(jsm_pattern_of(p), name)) {
            best = p;
        }
    }
    return best;
}

static struct jsm_pattern_pause *find(const struct jsm *m, struct cb_span pattern)
{
    struct jsm_pattern_pause *p = jsm_pattern_pause_for(m, pattern);
    return p != nullptr && p->len == pattern.len ? p : nullptr;
}

const struct jsm_pattern_pause *jsm_pattern_pause_longest(const struct jsm_tube *t)
{
    const struct jsm_pattern_pause *longest = t->pattern_pause;
    for (const struct jsm_pattern_pause *p = longest; p != nullptr; p = p->parent) {
        longest = p->timer.at_ns > longest->timer.at_ns ? p : longest;
    }
    return longest;
}

/* Gives the tubes and the narrower patterns under `changed` that point to `from` the pause `to`.
 * It visits every tube, as a change of the policies does. */
static void reassign(struct jsm *m,
                     const struct jsm_pattern_pause *changed,
                     const struct jsm_pattern_pause *from,
                     const struct jsm_pattern_pause *to)
{
    enum { PREFETCHED = 8 };
    struct cb_span pattern = jsm_pattern_of(changed);
    CB_LIST_FOREACH(it, &m->pattern_pauses)
    {
        struct jsm_pattern_pause *p = pause_of(it);
        if (p != changed && p->parent == from && cb_policy_covers(pattern, jsm_pattern_of(p))) {
            p->parent = to;
        }
    }
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct jsm_tube *t = m->tubes[i];
        const struct jsm_tube *later = m->tubes[cb_min(i + PREFETCHED, m->n_tubes - 1)];
        __builtin_prefetch(&later->waiters);
        __builtin_prefetch(&later->pattern_pause);
        __builtin_prefetch(&later->last_closed_ns);
        __builtin_prefetch(later->name);
        if (t->pattern_pause != from ||
            (from != changed && !cb_policy_covers(pattern, jsm_tube_name(t)))) {
            continue;
        }
        t->pattern_pause = to;
        if (to == nullptr) {
            jsm_activity_was_closed(t, 0);
        }
        if (to == nullptr && t->waiters.len > 0) {
            jsm_tube_check_waiters(t);
        }
    }
}

static struct jsm_pattern_pause *create(struct jsm *m, struct cb_span pattern, uint64_t id)
{
    CB_ASSERT(cb_tube_pattern_is_valid(pattern));
    struct jsm_pattern_pause *p = cb_account_calloc(&m->memory.jobs, sizeof(*p) + pattern.len);
    jsm_stored_init(&p->stored, JSM_RECORD_PATTERN_PAUSE);
    jsm_timer_init(&p->timer);
    p->id = id;
    p->len = (uint8_t)pattern.len;
    memcpy(p->pattern, pattern.ptr, pattern.len);
    p->parent = jsm_pattern_pause_for(m, pattern);
    cb_list_push_back(&m->pattern_pauses, &p->link);
    reassign(m, p, p->parent, p);
    return p;
}

static void destroy(struct jsm *m, struct jsm_pattern_pause *p)
{
    jsm_timer_cancel(m, &p->timer);
    cb_list_remove(&p->link);
    cb_account_free(&m->memory.jobs, p, sizeof(*p) + p->len);
}

void jsm_pattern_pauses_fini(struct jsm *m)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &m->pattern_pauses)
    {
        destroy(m, pause_of(it));
    }
}

static void pause_for(struct jsm *m, struct cb_span pattern, uint32_t seconds)
{
    struct jsm_pattern_pause *p = find(m, pattern);
    if (p == nullptr) {
        p = create(m, pattern, m->next_seq++);
    }
    p->seconds = seconds;
    jsm_timer_set(m, &p->timer, jsm_time_add(m->now_ns, jsm_seconds(seconds)),
                  JSM_DUE_PATTERN_PAUSE, p->id);
    jsm_mark(m, &p->stored);
    m->n_news++;
}

static void resume(struct jsm *m, struct jsm_pattern_pause *p)
{
    reassign(m, p, p, p->parent);
    jsm_record_delete(m, &p->stored);
    destroy(m, p);
    m->n_news++;
    jsm_match(m);
}

/* The steps keep many pauses that end together from visiting all tubes in one entry. */
void jsm_pattern_pause_expire(struct jsm *m, struct jsm_timer *timer)
{
    jsm_take_steps(m, m->n_tubes);
    resume(m, CB_CONTAINER(timer, struct jsm_pattern_pause, timer));
}

bool jsm_pattern_pause_admit(struct jsm *m, struct cb_span pattern)
{
    if (find(m, pattern) != nullptr) {
        return true;
    }
    const struct jsm_namespace *ns = jsm_namespace_for(m, pattern);
    uint64_t total = 1;
    uint64_t own = 1;
    CB_LIST_FOREACH(it, &m->pattern_pauses)
    {
        total++;
        own += jsm_namespace_for(m, jsm_pattern_of(pause_of(it))) == ns;
    }
    return !jsm_exceeds(m, JSM_LIMIT_PATTERN_PAUSES, total) &&
           !jsm_namespace_must_yield(m, own, total, m->limit_now[JSM_LIMIT_PATTERN_PAUSES]);
}

struct cb_reply jsm_pattern_pause_operate(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_pattern_pause *p = find(m, cmd->pattern);
    uint64_t left_ns = p != nullptr ? cb_excess(p->timer.at_ns, m->now_ns) : 0;
    if (cmd->delay == 0 && p == nullptr) {
        return (struct cb_reply){.code = CB_REPLY_REPEATED};
    }
    if (!jsm_pattern_pause_admit(m, cmd->pattern)) {
        return (struct cb_reply){.code = CB_REPLY_FULL};
    }
    if (cmd->delay > 0) {
        pause_for(m, cmd->pattern, cmd->delay);
    } else {
        resume(m, p);
    }
    return (struct cb_reply){.code = CB_REPLY_DONE,
                             .count = (left_ns + CB_NS_PER_S - 1) / CB_NS_PER_S};
}

void jsm_pattern_pause_restore(struct jsm *m, struct cb_span pattern, uint32_t seconds)
{
    const struct jsm_pattern_pause *p = find(m, pattern);
    if (p == nullptr || p->timer.at_ns < jsm_time_add(m->now_ns, jsm_seconds(seconds))) {
        pause_for(m, pattern, seconds);
    }
}

void jsm_list_pattern_pauses(const struct jsm *m,
                             void (*visit)(void *data, struct cb_span pattern, uint64_t left_ns),
                             void *data)
{
    CB_LIST_FOREACH(it, &m->pattern_pauses)
    {
        visit(data, jsm_pattern_of(pause_of(it)), cb_excess(pause_of(it)->timer.at_ns, m->now_ns));
    }
}

/* ---- records ---- */

/* They are stored before the tubes, so that a backup has read them before it writes a job. */
static struct jsm_record_key record_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){.a = CB_CONTAINER(s, struct jsm_pattern_pause, stored)->id};
}

static void encode_record(const struct jsm_stored *s, struct cb_buf *out)
{
    const struct jsm_pattern_pause *p = CB_CONTAINER(s, struct jsm_pattern_pause, stored);
    cb_put_bytes(out, jsm_pattern_of(p));
    cb_put_varint(out, p->seconds);
    cb_put_varint(out, p->timer.at_ns);
}

struct cb_span
jsm_pattern_pause_fields_read(struct cb_reader *r, uint32_t *seconds, uint64_t *until_ns)
{
    struct cb_span pattern = cb_get_bytes(r, CB_TUBE_NAME_MAX);
    *seconds = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    *until_ns = cb_get_varint_max(r, JSM_NEVER - 1);
    bool is_valid = cb_reader_done(r) && *seconds > 0 && cb_tube_pattern_is_valid(pattern);
    return is_valid ? pattern : CB_SPAN_NULL;
}

static bool load_record(struct jsm_load *l)
{
    struct jsm *m = l->m;
    uint32_t seconds;
    uint64_t until_ns;
    struct cb_span pattern = jsm_pattern_pause_fields_read(&l->r, &seconds, &until_ns);
    uint32_t n = 0;
    bool is_newest = true;
    CB_LIST_FOREACH(it, &m->pattern_pauses)
    {
        n++;
        is_newest = is_newest && pause_of(it)->id < l->a;
    }
    if (pattern.len == 0 || l->a >= m->next_seq || l->b != 0 || !is_newest ||
        n == CB_PATTERN_PAUSES_MAX || find(m, pattern) != nullptr) {
        return false;
    }
    struct jsm_pattern_pause *p = create(m, pattern, l->a);
    p->seconds = seconds;
    jsm_timer_set(m, &p->timer, until_ns, JSM_DUE_PATTERN_PAUSE, p->id);
    jsm_record_loaded(l, &p->stored);
    return true;
}

const struct jsm_record_type jsm_pattern_pause_record = {
    .key = record_key, .fixed_size = 256, .encode = encode_record, .load = load_record};
