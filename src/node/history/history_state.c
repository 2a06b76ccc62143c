/* What the file stores beside the records: its place in the log, `keep`, and the clock. */
#include "common/base/cb_math.h"
#include "node/history/history_store.h"

/* No clock reaches this, so sums of stored times cannot overflow. */
#define TIME_MAX_MS (INT64_C(1) << 50)

/* 0.5.0 stores the policies, and for each pattern only since when it is complete. It ignores the
 * table `keeps`, which is therefore outdated after a rollback. */
static void load_keeps_of_0_5(struct history_db *db, struct history_keeps *out)
{
    struct cb_policies set = {0};
    if (cb_policies_decode(&set, history_db_bytes(db, 5)) == CB_POLICIES_OK) {
        history_keeps_add_policies(out, &set);
    } else {
        history_db_reject(db, "its policies are corrupt");
    }
    for (struct history_rule *r = out->rules; r != NULL && r < out->rules + out->n; r++) {
        if (history_db_run(db, SQL_READ_PATTERN, "s", cb_span(r->pattern, r->pattern_len))) {
            r->keep.complete_us = history_db_number(db, 0) * 1000;
        }
    }
    cb_policies_fini(&set);
}

static void load_keeps(struct history_db *db, struct history_keeps *out)
{
    for (bool has_row = history_db_run(db, SQL_READ_KEEPS, ""); has_row;
         has_row = history_db_next(db)) {
        const struct history_keep keep = {history_db_number(db, 1), history_db_number(db, 2),
                                          history_db_number(db, 3), history_db_number(db, 4)};
        out->changed_us = history_db_number(db, 5);
        if (!history_keeps_add(out, history_db_bytes(db, 0), keep)) {
            history_db_reject(db, "its policies are corrupt");
        }
    }
}

static bool is_time(int64_t ms)
{
    return ms > -TIME_MAX_MS && ms < TIME_MAX_MS;
}

static void load_clock(struct history_db *db, struct history_clock *out)
{
    out->n = 0;
    for (bool has_row = history_db_run(db, SQL_READ_CLOCK, ""); has_row;
         has_row = history_db_next(db)) {
        const struct history_period period = {(int64_t)history_db_number(db, 0),
                                              (int64_t)history_db_number(db, 1)};
        if (is_time(period.from_ms) && is_time(period.to_wall_ms)) {
            (void)history_clock_set(out, period);
        } else {
            history_db_reject(db, "its clock is corrupt");
        }
    }
}

bool history_state_load(struct history_store *s)
{
    struct history_db *db = &s->db;
    s->stored_place = (struct history_place){0};
    s->are_keeps_stored = s->is_clock_stored = false;
    if (!history_db_run(db, SQL_READ_STATE, "")) {
        history_db_reject(db, "it has no state");
    } else if (history_db_number(db, 0) == 0) {
        return false;
    } else if (history_db_number(db, 0) != s->place.cluster) {
        history_db_reject(db, "it belongs to another cluster");
    }
    if (!history_db_is_ok(db)) {
        return false;
    }
    s->place.last = (struct history_mark){history_db_number(db, 1), history_db_number(db, 2),
                                          history_db_number(db, 3)};
    s->place.since_ms = history_db_number(db, 4);
    s->stored_place = s->place;
    history_keeps_fini(&s->keeps);
    (history_db_bytes(db, 5).len > 0 ? load_keeps_of_0_5 : load_keeps)(db, &s->keeps);
    load_clock(db, &s->clock);
    s->last_position = history_db_value(db, SQL_LAST_POSITION);
    return history_db_is_ok(db);
}

static void store_keeps(struct history_db *db, const struct history_keeps *keeps)
{
    (void)history_db_run(db, SQL_DELETE_POLICIES, "");
    (void)history_db_run(db, SQL_DELETE_KEEPS, "");
    for (size_t i = 0; i < keeps->n; i++) {
        const struct history_rule *r = &keeps->rules[i];
        (void)history_db_run(db, SQL_WRITE_KEEP, "snnnnn", cb_span(r->pattern, r->pattern_len),
                             r->keep.keep_us, r->keep.on_since_us, r->keep.removed_us,
                             r->keep.complete_us, keeps->changed_us);
    }
}

static void store_clock(struct history_db *db, const struct history_clock *clock)
{
    (void)history_db_run(db, SQL_DELETE_CLOCK, "");
    for (const struct history_period *p = clock->periods; p < clock->periods + clock->n; p++) {
        (void)history_db_run(db, SQL_WRITE_PERIOD, "nn", (uint64_t)p->from_ms,
                             (uint64_t)p->to_wall_ms);
    }
}

void history_state_store(struct history_store *s)
{
    const struct history_place *p = &s->place;
    if (memcmp(p, &s->stored_place, sizeof(*p)) != 0) {
        (void)history_db_run(&s->db, SQL_WRITE_PLACE, "nnnnn", p->cluster, p->last.index,
                             p->last.digest, p->last.stamp_ns, p->since_ms);
        (void)history_db_run(&s->db, SQL_WRITE_COUNTED, "n", p->last.index);
    }
    if (!s->are_keeps_stored) {
        store_keeps(&s->db, &s->keeps);
    }
    if (!s->is_clock_stored) {
        store_clock(&s->db, &s->clock);
    }
    s->stored_place = *p;
    s->are_keeps_stored = s->is_clock_stored = true;
}
