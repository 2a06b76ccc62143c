/* Answers Jobs.ListHistory. The upkeep lags, so this applies the policies to each record itself. */
#include <stdio.h>

#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"
#include "node/history/history_store.h"

/* These limit a page, so that batches are stored between two of them. */
#define SCAN_RECORDS_MAX 32768
#define SCAN_BYTES_MAX (32 * CB_MIB)
#define PAGE_BYTES CB_MIB

struct answer {
    struct history_store *store;
    struct history_question *question;
    uint64_t now_ms;
    uint32_t n_records;
    uint64_t kept_since_us; /* the latest among those records */
};

static uint64_t to_wall_ms(const struct answer *a, uint64_t cluster_ms)
{
    return history_clock_to_wall(&a->store->clock, cluster_ms);
}

static uint64_t to_position(int64_t cluster_ms)
{
    return cluster_ms > 0 ? cb_min((uint64_t)cluster_ms, CB_ID_MAX) * 1000 : 0;
}

/* Gives a step the name inside the namespace of its schedule, or of the tube to which it led. */
static void confine(struct cb_span ns, struct wire_step *step)
{
    struct cb_span inside = cb_namespace_strip(ns, step->text);
    if (step->kind != CB_STEP_ERROR && (step->kind != CB_STEP_PUT || inside.len > 0)) {
        step->text = inside;
    }
}

static void add(struct answer *a, struct history_record *r, bool is_letter)
{
    struct wire_record *f = &r->fields;
    struct cb_span ns = cb_span_str(a->question->ns);
    bool is_inside = cb_namespace_contains(ns, f->tube);
    bool has_left = ns.len > 0 && history_record_confine(r, ns);
    if (!is_inside && !(is_letter && has_left)) {
        return;
    }
    history_apply_keep(a->store, r, a->now_ms);
    if (f->n_steps == 0) {
        return;
    }
    a->kept_since_us =
        cb_max(a->kept_since_us, history_keeps_get(&a->store->keeps, r->kept_in, 0).on_since_us);
    f->tube = cb_namespace_strip(ns, f->tube);
    f->put_ms = to_wall_ms(a, f->put_ms);
    for (uint32_t i = 0; i < f->n_steps; i++) {
        f->steps[i].at_ms = to_wall_ms(a, f->steps[i].at_ms);
        confine(ns, &f->steps[i]);
    }
    wire_record_order_times(f);
    wire_history_page_encode(&(struct wire_history_page){.records = f, .n_records = 1},
                             &a->question->page);
    a->n_records++;
}

/* Both return the page's `next`. */
static uint64_t look_up(struct answer *a)
{
    struct history_db *db = &a->store->db;
    const struct history_question *q = a->question;
    for (uint64_t i = q->query.from; i < q->query.n_ids; i++) {
        struct history_record r;
        if (cb_buf_len(&q->page) >= PAGE_BYTES) {
            return i;
        }
        if (!q->is_outside[i] &&
            history_db_run(db, q->exists[i] ? SQL_READ_OPEN : SQL_READ_DONE, "n",
                           q->query.ids[i]) &&
            history_db_read_record(db, &r) &&
            (!q->exists[i] || r.fields.put_ms == q->created_ms[i])) {
            add(a, &r, q->is_letter[i]);
        }
    }
    return 0;
}

static bool has_texts(const struct wire_history_query *q, struct cb_span stored)
{
    for (uint32_t i = 0; i < q->n_texts; i++) {
        struct cb_span text = q->texts[i];
        if (text.len > 0 &&
            (stored.len == 0 || memmem(stored.ptr, stored.len, text.ptr, text.len) == NULL)) {
            return false;
        }
    }
    return true;
}

static bool start_scan(struct answer *a)
{
    const struct wire_history_query *q = &a->question->query;
    const struct history_clock *clock = &a->store->clock;
    const char *name = q->tube[0] != '\0' ? q->tube : a->question->ns;
    enum history_sql newest = q->tube[0] != '\0' ? SQL_SCAN_TUBE_NEWEST
                              : name[0] != '\0'  ? SQL_SCAN_NAMESPACE_NEWEST
                                                 : SQL_SCAN_NEWEST;
    uint64_t low = q->since_ms != 0 ? to_position(history_clock_first(clock, q->since_ms)) : 0;
    uint64_t high =
        q->until_ms != 0 ? to_position(history_clock_last(clock, q->until_ms)) + 999 : INT64_MAX;
    if (q->from != 0) {
        low = q->is_oldest_first ? cb_max(low, q->from) : low;
        high = q->is_oldest_first ? high : cb_min(high, q->from);
    }
    /* Each statement is followed by the one for the opposite order. */
    return q->limit > 0 && history_db_run(&a->store->db, newest + q->is_oldest_first, "nns", low,
                                          high, cb_span_str(name));
}

static uint64_t scan(struct answer *a)
{
    struct history_db *db = &a->store->db;
    const struct history_question *q = a->question;
    uint64_t records = 0, bytes = 0;
    for (bool has_row = start_scan(a); has_row; has_row = history_db_next(db)) {
        struct history_record r;
        if (a->n_records == q->query.limit || cb_buf_len(&q->page) >= PAGE_BYTES ||
            records++ == SCAN_RECORDS_MAX || bytes >= SCAN_BYTES_MAX) {
            return history_db_number(db, 2);
        }
        struct cb_span stored = history_db_bytes(db, 1);
        bytes += stored.len;
        if (has_texts(&q->query, stored) && history_db_read_record(db, &r)) {
            add(a, &r, false);
        }
    }
    return 0;
}

static uint64_t complete_since_ms(const struct answer *a, const struct history_keep *keep)
{
    struct history_store *s = a->store;
    const struct history_question *q = a->question;
    bool is_confined = q->ns[0] != '\0';
    struct cb_span ns =
        is_confined ? cb_span_str(q->ns) : cb_namespace_of(cb_span_str(q->query.tube));
    struct cb_span tube =
        cb_span_str(keep->keep_us > 0 && q->query.n_ids == 0 ? q->query.tube : "");
    uint64_t since_ms = cb_max(s->place.since_ms, keep->keep_us > 0 || is_confined
                                                      ? history_untrimmed_since_ms(&s->db, ns, tube)
                                                      : history_db_value(&s->db, SQL_LAST_LOSS));
    /* A job that was found, or that exists, is not concerned by the `keep` of other tubes. */
    uint64_t kept_us =
        keep->keep_us > 0 ? keep->complete_us
        : q->query.n_ids > 0 && (a->n_records > 0 || q->exists[0])
            ? a->kept_since_us
            : history_keeps_complete_us(&s->keeps, cb_span_str(q->ns), a->now_ms * 1000);
    since_ms = cb_max(since_ms, (kept_us + 999) / 1000);
    since_ms = cb_max(since_ms, s->trouble[0] != '\0' ? a->now_ms + 1 : 0);
    return since_ms > 0 ? to_wall_ms(a, since_ms) : 0;
}

/* Sets the fields that describe the whole file. */
static void survey(const struct answer *a, struct wire_history_page *out)
{
    struct history_db *db = &a->store->db;
    struct history_record r;
    if (history_db_run(db, SQL_FIRST_OPEN, "") && history_db_read_record(db, &r)) {
        out->oldest_open_ms = to_wall_ms(a, r.fields.steps[0].at_ms);
    }
    for (bool has_row = history_db_run(db, SQL_TUBE_LOSSES, ""); has_row;
         has_row = history_db_next(db)) {
        const struct history_tube tube = history_db_copy_tube(db, history_db_bytes(db, 0));
        uint64_t covered_ms = cb_excess(a->now_ms, history_db_number(db, 1));
        if (covered_ms <
            history_keeps_get(&a->store->keeps, cb_span_str(tube.text), 0).keep_us / 1000) {
            memcpy(out->trimmed_tube, tube.text, sizeof(tube.text));
            out->trimmed_to_ms = covered_ms;
            return;
        }
    }
}

void history_answer(struct history_store *s, struct history_question *q, uint64_t now_ms)
{
    struct answer a = {.store = s, .question = q, .now_ms = now_ms};
    const struct history_keep keep =
        history_keeps_get(&s->keeps, cb_span_str(q->query.tube), now_ms * 1000);
    struct wire_history_page end = {
        .next = q->query.n_ids > 0 ? look_up(&a) : scan(&a),
        .kept_ms = keep.keep_us / 1000,
        .applied_ms = history_place_ms(s),
        .keep_changed_ms = s->keeps.changed_us / 1000,
        .removed_position =
            keep.keep_us > 0
                ? history_keeps_get(&s->keeps, cb_span_str(q->query.tube), 0).removed_us
                : 0};
    end.complete_since_ms = complete_since_ms(&a, &keep);
    if (q->query.is_oldest_first && q->ns[0] == '\0') {
        survey(&a, &end);
    }
    (void)snprintf(end.trouble, sizeof(end.trouble), "%s",
                   s->trouble[0] == '\0' && q->has_no_leader
                       ? "it has no leader, and may lack the latest steps"
                       : s->trouble);
    wire_history_page_encode(&end, &q->page);
}
