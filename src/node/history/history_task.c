#include "node/history/history_task.h"

#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "node/history/history_store.h"

/* A fault that repeats must not keep the disk busy. */
#define RETRY_MS 5000

struct history_store *history_store_create(const char *data_dir)
{
    struct history_store *s = cb_calloc(1, sizeof(*s));
    history_db_init(&s->db, data_dir);
    return s;
}

void history_store_destroy(struct history_store *s)
{
    history_db_close(&s->db);
    cb_policies_fini(&s->policies);
    cb_free(s);
}

/* ---- the place in the log ---- */

static void note_gap(struct history_store *s, struct history_mark until)
{
    s->place.last = until;
    s->place.since_ms =
        cb_max(s->place.since_ms, until.stamp_ns / CB_NS_PER_MS + (until.index > 0));
    s->is_ahead = false;
}

static void delete_file(struct history_store *s)
{
    history_db_delete(&s->db);
    s->stored_place = (struct history_place){0};
    s->are_policies_stored = false;
}

static void start_again(struct history_store *s, struct history_mark at, const char *why)
{
    cb_log(CB_LOG_WARN, "history.restarted",
           "err=\"%s\" effect=\"this node's history of jobs is lost\"", why);
    s->counters.restarts++;
    s->place.since_ms = 0;
    delete_file(s);
    note_gap(s, at);
}

static void load_place(struct history_store *s, const struct history_task *t)
{
    struct history_db *db = &s->db;
    history_db_open(db);
    if (!history_db_run(db, SQL_READ_STATE, "")) {
        history_db_fail(db, "it has no state");
    } else if (history_db_number(db, 0) != t->cluster) {
        history_db_fail(db, "it belongs to another cluster");
    } else {
        s->place.last = (struct history_mark){history_db_number(db, 1), history_db_number(db, 2),
                                              history_db_number(db, 3)};
        s->place.since_ms = history_db_number(db, 4);
        s->stored_place = s->place;
        s->is_ahead = true;
    }
    if (!history_db_is_ok(db)) {
        start_again(s, t->from, db->error);
    }
}

/* Compares an entry of the node's log with the place of a file that an earlier process left. */
static void catch_up(struct history_store *s, struct history_mark at)
{
    const struct history_mark *last = &s->place.last;
    if (at.index > last->index) {
        note_gap(s, at);
    } else if (at.index == last->index ? at.digest != last->digest : at.stamp_ns > last->stamp_ns) {
        start_again(s, at, "the cluster was reset to an earlier state");
    } else {
        s->is_ahead = at.index < last->index;
    }
}

/* ---- events ---- */

static int compare_events(const void *a, const void *b)
{
    const struct history_item *x = *(const struct history_item *const *)a;
    const struct history_item *y = *(const struct history_item *const *)b;
    return x->id != y->id ? (x->id > y->id) - (x->id < y->id) : (x > y) - (x < y);
}

/* Appends pointers to the events that the file lacks, and moves the place behind them. */
static void select_events(struct history_store *s, const struct history_task *t, struct cb_buf *out)
{
    struct cb_span rest = cb_buf_span(&t->batch);
    if (s->is_ahead) {
        catch_up(s, t->from);
    } else if (t->from.index != s->place.last.index) {
        note_gap(s, t->from);
    }
    for (const struct history_item *item; (item = history_batch_next(&rest)) != NULL;) {
        if (item->step != CB_STEP_NONE) {
            cb_buf_append(out, &item, s->is_ahead ? 0 : sizeof(item));
        } else if (s->is_ahead) {
            catch_up(s, item->mark);
        } else {
            s->place.last = item->mark;
        }
    }
}

/* Takes all events of one job, so that a short-lived job is written only once. */
static void store_job(struct history_db *db, const struct history_item *const *events, size_t n)
{
    struct history_record r;
    uint64_t id = events[0]->id;
    bool is_late = events[0]->lens[HISTORY_TUBE] == 0;
    history_record_clear(&r);
    bool was_stored = events[0]->step != CB_STEP_PUT &&
                      history_db_run(db, is_late ? SQL_READ_DONE : SQL_READ_OPEN, "n", id) &&
                      history_db_take_record(db, &r);
    for (size_t i = 0; i < n; i++) {
        history_record_apply(&r, events[i]);
    }
    if (r.fields.n_steps > 0) {
        history_db_write_record(db, &r);
    }
    if (was_stored && (r.fields.n_steps == 0 || r.fields.position != 0)) {
        (void)history_db_run(db, SQL_DELETE_OPEN, "n", id);
    }
}

static void store_events(struct history_db *db, const struct history_item **events, size_t n)
{
    if (n > 0) {
        qsort(events, n, sizeof(*events), compare_events);
    }
    for (size_t first = 0, end = 0; first < n; first = end) {
        while (end < n && events[end]->id == events[first]->id) {
            end++;
        }
        store_job(db, events + first, end - first);
    }
}

/* ---- a task ---- */

static void store_place(struct history_store *s)
{
    const struct history_place *p = &s->place;
    if (memcmp(p, &s->stored_place, sizeof(*p)) != 0) {
        (void)history_db_run(&s->db, SQL_WRITE_PLACE, "nnnnn", p->cluster, p->last.index,
                             p->last.digest, p->last.stamp_ns, p->since_ms);
        s->stored_place = *p;
    }
}

static void write_all(struct history_store *s,
                      struct history_task *t,
                      const struct history_item **events,
                      size_t n)
{
    (void)history_db_run(&s->db, SQL_BEGIN, "");
    if (!s->are_policies_stored) {
        history_store_policies(s, s->place.last.stamp_ns / CB_NS_PER_MS);
    }
    store_events(&s->db, events, n);
    if (t->does_upkeep) {
        history_check_open(s, t);
        t->is_behind = history_expire(s, t->now_ms);
    }
    t->is_behind |= history_trim(s, t->bytes_max);
    history_db_store_charges(&s->db);
    store_place(s);
    (void)history_db_run(&s->db, SQL_COMMIT, "");
    history_erase(s, t->now_ms);
}

/* Trimming needs time and space itself, so a file that is far too large is deleted instead. */
static void yield_space(struct history_store *s, const struct history_task *t)
{
    uint64_t bytes = history_db_file_bytes(&s->db);
    if (bytes > 0 &&
        (t->bytes_max < HISTORY_BYTES_MIN || bytes / 2 > t->bytes_max + HISTORY_BYTES_MIN)) {
        start_again(s, s->place.last, "the queue needs its disk space");
    }
}

static void write_batch(struct history_store *s, struct history_task *t)
{
    struct cb_buf selected = CB_BUF_NULL;
    select_events(s, t, &selected);
    size_t n = cb_buf_len(&selected) / sizeof(void *);
    bool is_wanted = n > 0 || history_keeps_any(&s->policies);
    if (s->db.sqlite == NULL && is_wanted && t->bytes_max >= HISTORY_BYTES_MIN &&
        t->now_ms >= s->retry_ms) {
        history_db_open(&s->db);
    }
    if (history_db_is_ok(&s->db) && !s->is_ahead) {
        write_all(s, t, (const struct history_item **)(void *)selected.base, n);
    } else {
        t->n_ids = 0;
    }
    if (!history_db_is_ok(&s->db) && n > 0) {
        s->counters.dropped += n;
        note_gap(s, s->place.last);
    }
    cb_buf_fini(&selected);
}

static void recover_from_fault(struct history_store *s, struct history_task *t)
{
    if (s->db.error[0] != '\0') {
        start_again(s, s->is_ahead ? t->from : s->place.last, s->db.error);
        s->retry_ms = s->counters.restarts > 1 ? t->now_ms + RETRY_MS : 0;
    }
}

static void take_policies(struct history_store *s, const struct history_task *t)
{
    cb_policies_fini(&s->policies);
    CB_ASSERT(cb_policies_decode(&s->policies, cb_buf_span(&t->policies)) == CB_POLICIES_OK);
    s->are_policies_stored = false;
}

void history_store_run(struct history_store *s, struct history_task *t)
{
    t->is_behind = false;
    if (!s->has_started) {
        s->has_started = true;
        s->place.cluster = t->cluster;
        if (history_db_exists(&s->db)) {
            load_place(s, t);
        }
    }
    if (t->has_policies) {
        take_policies(s, t);
    }
    yield_space(s, t);
    recover_from_fault(s, t);
    write_batch(s, t);
    if (t->question != NULL && !s->is_ahead) {
        history_answer(s, t->question, t->now_ms);
    }
    if (t->does_upkeep && !s->is_ahead && !history_keeps_any(&s->policies) &&
        history_db_value(&s->db, SQL_HAS_RECORDS) == 0 && history_db_is_ok(&s->db)) {
        s->place.since_ms = cb_max(s->place.since_ms, history_db_value(&s->db, SQL_LAST_LOSS));
        delete_file(s);
    }
    recover_from_fault(s, t);
    s->counters.file_bytes = history_db_file_bytes(&s->db);
    t->counters = s->counters;
    t->memory_bytes = history_db_memory_bytes();
    t->is_needed = s->db.sqlite != NULL || history_keeps_any(&s->policies);
}
