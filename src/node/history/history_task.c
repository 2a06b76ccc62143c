#include "node/history/history_task.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "node/history/history_store.h"

/* A fault that repeats must not keep the disk busy. */
#define RETRY_MS 5000
/* Reads that fail for this long, with no pause above the second limit, mean a bad sector. */
#define BAD_READS_MS UINT64_C(600000)
#define BAD_READS_PAUSE_MS UINT64_C(60000)
/* These limit a transaction, because the write-ahead log holds every page that it changes. If the
 * file had no space for those pages, the log could never be emptied. */
#define EVENTS_MAX 8192
#define EVENT_BYTES_MAX CB_MIB
/* Stays free on the file's disk, because even deleting records needs space. */
#define DISK_MARGIN (16 * CB_MIB)

struct history_store *history_store_create(const char *data_dir)
{
    struct history_store *s = cb_calloc(1, sizeof(*s));
    history_db_init(&s->db, data_dir);
    return s;
}

void history_store_destroy(struct history_store *s)
{
    history_db_close(&s->db);
    history_keeps_fini(&s->keeps);
    history_keeps_fini(&s->log_keeps);
    cb_free(s);
}

/* ---- the file, and its place in the log ---- */

static void note_gap(struct history_store *s)
{
    s->place.last = s->at;
    s->place.since_ms = cb_max(s->place.since_ms, history_place_ms(s) + (s->at.index > 0));
    s->is_ahead = false;
}

static void delete_file(struct history_store *s)
{
    s->has_looked = history_db_delete(&s->db);
}

/* Forgets all that the file has said, since it may be about another log. */
static void forget_file(struct history_store *s)
{
    history_keeps_copy(&s->keeps, &s->log_keeps);
    s->place.since_ms = s->last_position = s->clock.n = 0;
    note_gap(s);
}

static void discard_file(struct history_store *s, const char *why)
{
    cb_log(CB_LOG_WARN, "history.restarted",
           "err=\"%s\" effect=\"this node's history of jobs is lost\"", why);
    s->counters.restarts++;
    s->bad_reads = (struct history_bad_reads){0};
    delete_file(s);
    forget_file(s);
}

/* Compares the node's log with the place of a file that was opened again. */
static void catch_up(struct history_store *s)
{
    const struct history_mark last = s->place.last;
    if (s->at.index == last.index ? s->at.digest != last.digest
                                  : s->at.index < last.index && s->at.stamp_ns > last.stamp_ns) {
        discard_file(s, "the cluster was reset to an earlier state");
    } else if (s->at.index >= last.index) {
        history_keeps_join(&s->keeps, &s->log_keeps, last.stamp_ns / 1000);
        s->is_ahead = false;
        if (s->at.index > last.index) {
            note_gap(s);
        }
    }
}

static void open_file(struct history_store *s)
{
    history_db_open(&s->db);
    s->has_looked = false;
    s->is_ahead = history_state_load(s);
    if (s->is_ahead) {
        catch_up(s);
    }
}

/* Counts a failed read. Returns true if reads keep failing while the node's log takes entries, so
 * that the fault is in this file and not in the whole disk. */
static bool has_bad_sector(struct history_store *s, uint64_t now_ms)
{
    struct history_bad_reads *r = &s->bad_reads;
    if (r->last_ms == 0 || now_ms < r->last_ms || now_ms - r->last_ms > BAD_READS_PAUSE_MS) {
        *r = (struct history_bad_reads){.first_ms = now_ms, .first_index = s->at.index};
    }
    r->last_ms = now_ms;
    return now_ms - r->first_ms >= BAD_READS_MS && s->at.index > r->first_index;
}

/* Closing the file rolls its transaction back. The first fault is retried at once. */
static void recover_from_fault(struct history_store *s, const struct history_task *t)
{
    if (s->db.error[0] == '\0') {
        return;
    }
    (void)snprintf(s->fault, sizeof(s->fault), "its history file has failed: %s", s->db.error);
    s->retry_ms = t->now_ms + (s->has_failed ? RETRY_MS : 0);
    s->has_failed = true;
    if (s->db.is_useless || (s->db.is_unreadable && has_bad_sector(s, t->now_ms))) {
        discard_file(s, s->db.error);
    } else {
        history_db_close(&s->db);
        forget_file(s);
    }
}

static bool may_write(const struct history_store *s, const struct history_task *t)
{
    return history_db_is_ok(&s->db) && !s->is_ahead && t->now_ms >= s->retry_ms;
}

static void commit(struct history_store *s, struct history_task *t)
{
    history_db_store_charges(&s->db);
    history_state_store(s);
    (void)history_db_run(&s->db, SQL_COMMIT, "");
    atomic_fetch_add(&t->progress, 1);
}

/* ---- events ---- */

static int compare_events(const void *a, const void *b)
{
    const struct history_item *x = *(const struct history_item *const *)a;
    const struct history_item *y = *(const struct history_item *const *)b;
    return x->id != y->id ? (x->id > y->id) - (x->id < y->id) : (x > y) - (x < y);
}

static void pass_mark(struct history_store *s, struct history_mark mark, bool follows_loss)
{
    s->at = mark;
    if (s->is_ahead) {
        catch_up(s);
    } else if (follows_loss) {
        note_gap(s);
    } else {
        s->place.last = mark;
    }
}

/* Takes the entries for one transaction off `rest`, and appends pointers to the events that the
 * file lacks. */
static void select_events(struct history_store *s, struct cb_span *rest, struct cb_buf *out)
{
    const size_t bytes = rest->len;
    for (struct history_item *item; (item = history_batch_next(rest)) != NULL;) {
        if (item->step == CB_STEP_NONE) {
            pass_mark(s, item->mark, item->follows_loss);
            if (cb_buf_len(out) >= EVENTS_MAX * sizeof(void *) ||
                bytes - rest->len >= EVENT_BYTES_MAX) {
                return;
            }
        } else if (!s->is_ahead) {
            /* The ends of one entry count on from its time, which a restart can forget. */
            if (cb_step_is_last(item->step)) {
                item->at_us = s->last_position = cb_max(item->at_us, s->last_position + 1);
            }
            cb_buf_append(out, &item, sizeof(void *));
        }
    }
}

/* Takes all events of one job, so that a short-lived job is written only once. */
static void store_job(struct history_store *s, const struct history_item *const *events, size_t n)
{
    struct history_db *db = &s->db;
    struct history_record r;
    const struct wire_record *f = &r.fields;
    uint64_t id = events[0]->id;
    bool is_late = events[0]->lens[HISTORY_TUBE] == 0;
    history_record_clear(&r);
    bool was_stored = events[0]->step != CB_STEP_PUT &&
                      history_db_run(db, is_late ? SQL_READ_DONE : SQL_READ_OPEN, "n", id) &&
                      history_db_read_record(db, &r);
    if (was_stored) {
        history_db_release_record(db, &r);
    }
    for (size_t i = 0; i < n; i++) {
        if (f->position == 0) {
            history_apply_keep(s, &r, history_place_ms(s));
        }
        history_record_apply(&r, events[i]);
        if (history_item_sets_tube(events[i])) {
            history_follow_move(db, &r);
        }
    }
    if (f->n_steps > 0) {
        history_db_write_record(db, &r);
    }
    if (was_stored && (f->n_steps == 0 || f->position != 0)) {
        (void)history_db_run(db, SQL_DELETE_OPEN, "n", id);
    }
    /* A search would miss a job whose body was left out. */
    if (f->position != 0 && f->body.len == 0 && f->size > 0 && f->n_steps > 0 &&
        f->steps[0].kind == CB_STEP_PUT) {
        s->place.since_ms = cb_max(s->place.since_ms, f->position / 1000 + 1);
    }
}

static void store_events(struct history_store *s, const struct history_item **events, size_t n)
{
    qsort(events, n, sizeof(*events), compare_events);
    for (size_t first = 0, end = 0; first < n; first = end) {
        while (end < n && events[end]->id == events[first]->id) {
            end++;
        }
        store_job(s, events + first, end - first);
    }
}

/* Removes at least as many records as were added, or the file would grow under a steady load. */
static void trim(struct history_store *s, struct history_task *t, size_t added)
{
    uint64_t fits =
        cb_excess(history_db_file_bytes(&s->db) + history_db_free_bytes(&s->db), DISK_MARGIN);
    uint64_t bytes_max = cb_max(cb_min(t->bytes_max, fits), HISTORY_BYTES_MIN);
    bool has_more = true;
    for (size_t i = 0; i <= added / HISTORY_TRIMMED_MIN && has_more; i++) {
        (void)history_db_run(&s->db, SQL_BEGIN, "");
        has_more = history_trim(s, bytes_max);
        commit(s, t);
    }
    t->is_behind |= has_more && history_db_is_ok(&s->db);
}

static void write_events(struct history_store *s, struct history_task *t, struct cb_buf *selected)
{
    size_t n = cb_buf_len(selected) / sizeof(void *);
    bool is_on = t->mode == HISTORY_ON;
    if (is_on && s->has_looked && t->now_ms >= s->retry_ms &&
        (n > 0 || history_keeps_any(&s->keeps))) {
        open_file(s);
    }
    bool is_stored = is_on && may_write(s, t);
    if (n > 0 && is_stored) {
        (void)history_db_run(&s->db, SQL_BEGIN, "");
        store_events(s, (const struct history_item **)(void *)selected->base, n);
        commit(s, t);
        is_stored = history_db_is_ok(&s->db);
    }
    if (n > 0 && !is_stored) {
        s->counters.dropped += n;
        note_gap(s);
    }
    if (may_write(s, t)) {
        trim(s, t, n);
        s->has_failed &= n == 0 || !history_db_is_ok(&s->db);
    }
    recover_from_fault(s, t);
}

static void write_batch(struct history_store *s, struct history_task *t)
{
    struct cb_buf selected = CB_BUF_NULL;
    struct cb_span rest = cb_buf_span(&t->batch);
    do {
        /* A period begins after the stored records, so that it moves none of them. */
        const struct history_period period = {(int64_t)history_place_ms(s) + 1, t->to_wall_ms};
        cb_buf_clear(&selected);
        select_events(s, &rest, &selected);
        if (t->is_wall_agreed && !s->is_ahead && history_clock_set(&s->clock, period)) {
            s->is_clock_stored = false;
        }
        write_events(s, t, &selected);
    } while (rest.len > 0);
    cb_buf_fini(&selected);
}

/* ---- a task ---- */

static void do_upkeep(struct history_store *s, struct history_task *t)
{
    struct history_db *db = &s->db;
    (void)history_db_run(db, SQL_BEGIN, "");
    history_check_open(s, t);
    t->is_behind |= history_expire(s, t->now_ms);
    commit(s, t);
    history_erase(s, t->now_ms);
    if (!history_keeps_any(&s->keeps) && history_db_value(db, SQL_HAS_RECORDS) == 0) {
        s->place.since_ms = cb_max(s->place.since_ms, history_db_value(db, SQL_LAST_LOSS));
        if (history_db_is_ok(db)) {
            delete_file(s);
        }
    }
    recover_from_fault(s, t);
}

static void take_keeps(struct history_store *s, const struct history_task *t)
{
    history_keeps_copy(&s->log_keeps, &t->keeps);
    if (!s->is_ahead) {
        history_keeps_join(&s->keeps, &s->log_keeps, 0); /* the log's values have their own past */
        s->are_keeps_stored = false;
        s->next_expiry_ms = 0;
    }
}

static void look_for_file(struct history_store *s, const struct history_task *t)
{
    if (s->db.sqlite == NULL && !s->has_looked &&
        (t->now_ms >= s->retry_ms || t->question != NULL)) {
        s->has_looked = !history_db_exists(&s->db);
        if (!s->has_looked) {
            open_file(s);
        }
    }
    if (history_db_file_bytes(&s->db) > 0 && t->mode == HISTORY_YIELD) {
        discard_file(s, "the queue needs its disk space");
    }
    recover_from_fault(s, t);
}

static void report_trouble(struct history_store *s, const struct history_task *t)
{
    bool is_waiting = t->now_ms < s->retry_ms || (s->db.sqlite == NULL && !s->has_looked);
    const char *trouble = t->mode == HISTORY_OFF  ? "its history-size is below 8m"
                          : t->mode != HISTORY_ON ? "its disk is nearly full"
                          : is_waiting            ? s->fault
                                                  : "";
    if (strcmp(trouble, s->trouble) == 0) {
        return;
    }
    (void)snprintf(s->trouble, sizeof(s->trouble), "%s", trouble);
    if (trouble[0] != '\0') {
        cb_log(CB_LOG_WARN, "history.stopped",
               "err=\"%s\" effect=\"this node records no jobs and no error texts\"", trouble);
    } else {
        cb_log(CB_LOG_INFO, "history.resumed", "index=%llu", (unsigned long long)s->at.index);
    }
}

static void answer(struct history_store *s, const struct history_task *t)
{
    struct history_question *q = t->question;
    look_for_file(s, t); /* a file that takes no writes can still be read */
    bool is_readable = !s->is_ahead && (s->db.sqlite != NULL || s->has_looked);
    if (is_readable) {
        history_answer(s, q, t->now_ms);
        is_readable = s->db.error[0] == '\0';
        recover_from_fault(s, t);
    }
    (void)snprintf(q->failure, sizeof(q->failure), "%s",
                   is_readable   ? ""
                   : s->is_ahead ? "its history is starting"
                                 : s->fault);
}

void history_store_run(struct history_store *s, struct history_task *t)
{
    t->is_behind = false;
    s->place.cluster = t->cluster;
    s->clock.guess_ms = t->to_wall_ms;
    pass_mark(s, t->from, t->from.index != s->at.index);
    if (t->has_keeps) {
        take_keeps(s, t);
    }
    look_for_file(s, t);
    write_batch(s, t);
    if (!may_write(s, t)) {
        t->n_ids = 0;
    } else if (t->does_upkeep) {
        do_upkeep(s, t);
    }
    report_trouble(s, t);
    if (t->question != NULL) {
        answer(s, t);
    }
    s->counters.file_bytes = history_db_file_bytes(&s->db);
    t->counters = s->counters;
    t->memory_bytes = history_db_memory_bytes();
    t->is_needed = !s->has_looked || history_keeps_any(&s->keeps);
}
