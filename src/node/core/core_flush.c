/* The machine's changed records on their way to the store: one commit at a time, the next one with
 * whatever has changed meanwhile (design D6). */
#include <inttypes.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_trace.h"
#include "node/core/core_internal.h"

/* A smaller error in the wall-clock time of the last entry is not worth a commit. */
#define REDATE_MIN_NS (2 * CB_NS_PER_S)
/* Limits background work on a large host, because a flush blocks the event loop. */
#define BACKGROUND_MAX 32768

/* ---- load ---- */

static bool load_record(void *data, struct cb_span key, struct cb_span value)
{
    struct core *c = data;
    return jsm_load_record(c->machine, key, value) == JSM_LOAD_OK;
}

void core_flush_load(struct core *c)
{
    struct store_error err;
    struct store_meta meta;
    uint64_t start = cb_clock_monotonic_ns(c->env.clock);
    enum store_result r = store_load(c->store, load_record, c, &meta, &err);
    if (r != STORE_OK && r != STORE_STOPPED) {
        core_die(c, "%s. %s", err.text,
                 r == STORE_CORRUPT ? cb_recovery_advice() : "Fix that cause, then restart");
    }
    core_level_check(c, c->machine);
    bool sound = r == STORE_OK && (meta.index == 0 || jsm_load_done(c->machine) == JSM_LOAD_OK);
    if (!sound || jsm_index(c->machine) != meta.index ||
        (meta.index > 0 && jsm_state_digest(c->machine) != meta.state_digest)) {
        core_die(c,
                 "the state in %s/state is corrupt: its records do not match their digest or each "
                 "other. %s",
                 c->config.data_dir, cb_recovery_advice());
    }
    c->flushes.applied = c->flushes.durable = meta;
    c->flushes.changes_max = BUDGET_UNLIMITED;
    cb_log(CB_LOG_INFO, "store.loaded", "index=%" PRIu64 " records=%" PRIu64 " ms=%" PRIu64,
           meta.index, meta.record_count,
           (cb_clock_monotonic_ns(c->env.clock) - start) / CB_NS_PER_MS);
}

/* ---- flushes ---- */

void core_flush_applied(struct core *c, uint64_t index, uint64_t term, bool live)
{
    struct store_meta *m = &c->flushes.applied;
    uint64_t stamp_ns = jsm_stamp_ns(c->machine);
    if (c->flushes.since_ns == 0) {
        c->flushes.since_ns = cb_clock_monotonic_ns(c->env.clock);
    }
    bool has_begun = jsm_clock_index(c->machine) == index;
    if (live && (has_begun || stamp_ns > m->stamp_ns || m->wall_ns == 0)) {
        m->wall_ns = cb_clock_wall_ns(c->env.clock);
    } else if (!live && has_begun) {
        m->wall_ns = 0; /* nobody can say when that was */
    } else if (!live && m->wall_ns != 0) {
        /* Replayed: when it was stamped, not now, or the time that this node was away would be lost
         * to the cluster's clock (design D2). */
        m->wall_ns += stamp_ns - m->stamp_ns;
    }
    m->index = index;
    m->term = term;
    m->stamp_ns = stamp_ns;
    c->flushes.background += jsm_read_work(c->machine).background;
}

/* An entry or a state that arrives late is dated with the time of its arrival. On a quiet cluster
 * nothing replaces that date, and backups and recovery would compute late due times from it. A
 * delayed report only makes the result later, so no job becomes due early. */
void core_flush_redate(struct core *c, const struct prop_clock_word *clock)
{
    struct store_meta *m = &c->flushes.applied;
    if (m->index == 0 || !clock->knows || clock->index < m->index ||
        clock->begun != jsm_clock_index(c->machine) || clock->now_ns < m->stamp_ns) {
        return;
    }
    uint64_t wall_ns = cb_excess(cb_clock_wall_ns(c->env.clock), clock->now_ns - m->stamp_ns);
    if (wall_ns != 0 && (m->wall_ns == 0 || wall_ns + REDATE_MIN_NS < m->wall_ns)) {
        m->wall_ns = wall_ns;
        c->flushes.is_redated = true;
    }
}

uint64_t core_flush_uncommitted(const struct core *c)
{
    return jsm_dirty_bytes(c->machine) + store_pending_bytes(c->store);
}

bool core_flush_is_behind(const struct core *c, uint64_t coming_bytes)
{
    return core_flush_uncommitted(c) + coming_bytes > c->memory.dirty ||
           jsm_news_count(c->machine) > c->flushes.changes_max;
}

void core_flush_set_limit(struct core *c, const struct budget_disk *disk)
{
    c->flushes.changes_max =
        c->config.changes_max != 0 ? c->config.changes_max : budget_changes(disk, &c->memory);
}

uint64_t core_flush_background_max(const struct core *c)
{
    return cb_clamp(c->flushes.changes_max / 4, 1, BACKGROUND_MAX);
}

static void put_record(void *data, struct cb_span key, struct cb_span value)
{
    store_batch_put(data, key, value);
}

static void del_record(void *data, struct cb_span key)
{
    store_batch_del(data, key);
}

static void commit(struct core *c)
{
    struct core_flushes *s = &c->flushes;
    struct store_batch *batch = store_batch_create();
    const struct jsm_record_sink sink = {batch, put_record, del_record};
    uint64_t begun_ns = cb_clock_monotonic_ns(c->env.clock);
    jsm_drain(c->machine, &sink);
    cb_trace("drain", core_note_longest(c, &c->longest.drain_ns, begun_ns));
    s->committing = s->applied;
    s->committing.log_digest = jsm_log_digest(c->machine);
    s->committing.state_digest = jsm_state_digest(c->machine);
    if (c->replica != NULL) {
        struct replica_mark appended = replica_appended(c->replica);
        s->committing.appended_index = appended.index;
        s->committing.appended_term = appended.term;
    }
    s->is_committing = true;
    s->stored_below = jsm_read_next_id(c->machine);
    s->last_ns = cb_clock_monotonic_ns(c->env.clock);
    s->since_ns = s->background = 0;
    store_commit(c->store, batch, &s->committing);
    s->is_redated = false;
}

/* When what has changed is to be committed, CLOCK_MONOTONIC. */
static uint64_t due_ns(const struct core *c)
{
    const struct core_flushes *s = &c->flushes;
    if (s->is_redated || s->wanted > s->durable.index ||
        jsm_dirty_bytes(c->machine) >= CORE_FLUSH_BYTES ||
        jsm_news_count(c->machine) > s->changes_max / 2 ||
        s->background >= core_flush_background_max(c)) {
        return 0;
    }
    if (jsm_has_urgent_news(c->machine)) {
        return s->last_ns + CORE_FLUSH_NS;
    }
    return jsm_has_news(c->machine) ? s->last_ns + CORE_FLUSH_CHANGES_NS
                                    : s->since_ns + CORE_FLUSH_REST_NS;
}

void core_flush_turn(struct core *c)
{
    struct core_flushes *s = &c->flushes;
    if (s->is_committing || s->is_suspended) {
        return;
    }
    if (s->applied.index == s->durable.index && !s->is_redated) {
        /* Only a commit ends that state, and only an applied entry causes a commit. */
        CB_ASSERT(!core_flush_is_behind(c, 0));
        return;
    }
    uint64_t due = due_ns(c);
    if (due <= cb_clock_monotonic_ns(c->env.clock)) {
        commit(c);
    } else if (due != s->timer_ns) {
        s->timer_ns = due;
        c->env.set_timer(c->env.data, CORE_TIMER_FLUSH, due);
    }
}

void core_flush_timer_fired(struct core *c)
{
    c->flushes.timer_ns = 0;
    core_flush_turn(c);
}

void core_store_notified(struct core *c)
{
    struct core_flushes *s = &c->flushes;
    struct store_meta durable;
    store_durable(c->store, &durable);
    if (!s->is_committing || durable.index != s->committing.index ||
        durable.wall_ns != s->committing.wall_ns) {
        return;
    }
    s->is_committing = false;
    s->durable = durable;
    s->took_ns = core_now(c) - s->last_ns;
    cb_trace("lmdb-commit", s->took_ns);
    jsm_shed_bodies(c->machine); /* nothing is drained that is not durable now */
    if (c->replica != NULL) {
        replica_durable(c->replica, durable.index);
    }
    core_copy_turn(c);
    core_install_turn(c);
    core_flush_turn(c);
}

void core_flush_want(struct core *c, uint64_t index)
{
    if (index > c->flushes.wanted) {
        c->flushes.wanted = index;
    }
}

void core_flush_swapped(struct core *c)
{
    struct core_flushes *s = &c->flushes;
    store_durable(c->store, &s->durable);
    s->applied = s->durable;
    /* The stamp was reached by now, at another node: the cluster's clock can only be late by this,
     * never early (design D2). */
    s->applied.wall_ns = cb_clock_wall_ns(c->env.clock);
    s->is_committing = false;
    s->is_suspended = false;
    s->since_ns = s->background = 0;
    core_digest_swapped(c);
    replica_durable(c->replica, s->durable.index);
}

void core_commit_rest(struct core *c)
{
    if (c->flushes.applied.index != c->flushes.durable.index && !c->flushes.is_suspended) {
        commit(c);
    }
}
