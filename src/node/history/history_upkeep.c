/* Removes records: those whose time is over, those of ended jobs without `keep`, and the oldest
 * ones at the size limit. Each call does a limited amount of work. */
#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"
#include "node/history/history_store.h"

#define EXPIRE_TUBES_MAX 1024
/* The rest after a pass over all tubes grows with their number, so an idle node stays idle. */
#define EXPIRE_TUBES_PER_MS 10
#define EXPIRE_RECORDS_MAX UINT64_C(2048)
#define ERASE_INTERVAL_MS 10000
#define TRIM_RECORDS UINT64_C(64)
/* A tube with this fraction of its namespace's bytes is trimmed alone. */
#define LARGE_TUBE_DIVISOR 16
/* Limits the old existing jobs that outlast finished ones, and so the cost of counting them. */
#define SPARED_JOBS_MAX 16384
/* Limits the part of the disk space that is left to the write-ahead log. */
#define LOG_BYTES_MAX (32 * CB_MIB)
#define FREE_PAGES_MIN 128
/* Limits a table of losses. Names with one bucket can only make each other look less complete. */
#define LOSS_BUCKETS 4096

void history_apply_keep(const struct history_store *s, struct history_record *r, uint64_t now_ms)
{
    const struct wire_record *f = &r->fields;
    if (r->kept_in.len == 0 || f->n_steps == 0) {
        return;
    }
    const struct history_keep keep = history_keeps_get(&s->keeps, r->kept_in, now_ms * 1000);
    /* This runs before each step is added, so the last step is as old as the key, or all are. */
    if (keep.keep_us == 0 ||
        (f->position != 0 ? f->position < keep.removed_us
                          : f->steps[f->n_steps - 1].at_ms * 1000 < keep.on_since_us)) {
        history_record_strip(r);
    }
}

/* ---- records of jobs that seem to exist ---- */

/* Applies the policies to a record, and adds `end` unless it is NULL. */
static void revise(struct history_store *s, uint64_t id, const struct history_item *end)
{
    struct history_db *db = &s->db;
    struct history_record r;
    bool has_end = end != NULL && history_db_run(db, SQL_READ_DONE, "n", id);
    if (!history_db_run(db, SQL_READ_OPEN, "n", id) || !history_db_read_record(db, &r)) {
        return;
    }
    history_apply_keep(s, &r, history_place_ms(s));
    if (end == NULL && r.kept_in.len > 0) {
        return;
    }
    history_db_release_record(db, &r);
    s->has_expired |= r.kept_in.len == 0;
    if (end != NULL) {
        history_record_apply(&r, end);
    }
    (void)history_db_run(db, SQL_DELETE_OPEN, "n", id);
    if (r.fields.n_steps > 0 && !has_end) {
        history_db_write_record(db, &r);
    }
}

/* No event reports the end of a job without `keep`, or an end during a gap. */
void history_check_open(struct history_store *s, struct history_task *t)
{
    struct history_db *db = &s->db;
    bool is_stale[HISTORY_CHECKS_MAX];
    /* Later ends take the positions from this stamp on. */
    struct history_item end = {.step = CB_STEP_MISSED_END, .at_us = s->place.last.stamp_ns / 1000};
    for (uint32_t i = 0; i < t->n_ids; i++) {
        do {
            end.at_us = cb_max(end.at_us, 2) - 1;
        } while (end.at_us > 1 && history_db_run(db, SQL_IS_TAKEN, "n", end.at_us));
        revise(s, t->ids[i], &end);
    }
    t->n_ids = 0;
    if (s->checked_id == 0) {
        s->stripped_us = s->stripping_us;
        s->stripping_us = cb_max(s->keeps.changed_us, s->place.last.stamp_ns / 1000);
    }
    for (bool has_row =
             history_db_run(db, SQL_LIST_OPEN, "nn", s->checked_id, (uint64_t)HISTORY_CHECKS_MAX);
         has_row; has_row = history_db_next(db)) {
        struct cb_span kept_in = history_db_bytes(db, 1);
        const struct history_keep keep = history_keeps_get(&s->keeps, kept_in, 0);
        is_stale[t->n_ids] =
            kept_in.len > 0 && (keep.keep_us == 0 || keep.on_since_us > s->stripped_us);
        t->ids[t->n_ids++] = history_db_number(db, 0);
    }
    s->checked_id = t->n_ids == HISTORY_CHECKS_MAX ? t->ids[t->n_ids - 1] : 0;
    for (uint32_t i = 0; i < t->n_ids; i++) {
        if (is_stale[i]) {
            revise(s, t->ids[i], NULL);
        }
    }
}

/* ---- finished jobs ---- */

struct row {
    uint64_t key, share, bytes;
    uint64_t bucket; /* of `losses` */
};

/* Its namespace may be opened later, so a record outside goes by the name of its tube. */
static uint64_t bucket_of(uint64_t share, struct cb_span kept_in)
{
    return (share != 0 ? share : history_share(cb_namespace_of(kept_in))) % LOSS_BUCKETS;
}

static struct row read_row(struct history_db *db)
{
    uint64_t share = history_db_number(db, 1);
    return (struct row){history_db_number(db, 0), share,
                        cb_min(history_db_number(db, 2), INT32_MAX),
                        bucket_of(share, history_db_bytes(db, 3))};
}

static void
delete_row(struct history_db *db, enum history_sql sql, const struct row *row, struct cb_span tube)
{
    (void)history_db_run(db, sql, "n", row->key);
    history_db_charge(db, row->share, tube, -1, -(int64_t)row->bytes);
}

/* Deletes up to `max` of a tube's rows from the running statement. Returns their number. */
static size_t delete_expired(struct history_db *db, struct cb_span tube, uint64_t max)
{
    struct row rows[EXPIRE_RECORDS_MAX];
    size_t n = 0;
    do {
        rows[n++] = read_row(db);
    } while (n < max && history_db_next(db));
    for (size_t i = 0; i < n; i++) {
        delete_row(db, SQL_DELETE_DONE, &rows[i], tube);
    }
    return n;
}

bool history_expire(struct history_store *s, uint64_t now_ms)
{
    struct history_db *db = &s->db;
    uint64_t left = EXPIRE_RECORDS_MAX;
    if (now_ms < s->next_expiry_ms) {
        return false;
    }
    for (unsigned n = 0; n < EXPIRE_TUBES_MAX; n++) {
        char name[CB_TUBE_NAME_MAX];
        bool has_tube =
            history_db_run(db, SQL_NEXT_TUBE, "s", cb_span(s->expired_tube, s->expired_tube_len));
        struct cb_span tube = has_tube ? history_db_bytes(db, 0) : CB_SPAN_NULL;
        if (tube.len == 0 || tube.len > sizeof(name)) {
            s->next_expiry_ms = now_ms + s->visited_tubes / EXPIRE_TUBES_PER_MS;
            s->expired_tube_len = s->visited_tubes = 0;
            return false;
        }
        tube.ptr = memcpy(name, tube.ptr, tube.len);
        const struct history_keep keep = history_keeps_get(&s->keeps, tube, now_ms * 1000);
        uint64_t below = keep.keep_us > 0 ? cb_min(keep.removed_us, INT64_MAX) : INT64_MAX;
        if (history_db_number(db, 1) < below &&
            history_db_run(db, SQL_EXPIRED, "snn", tube, below, left)) {
            left -= delete_expired(db, tube, left);
            s->has_expired = true;
            s->are_keeps_stored &= !history_keeps_note_expiry(&s->keeps, tube, now_ms * 1000);
        }
        if (left == 0) {
            break;
        }
        memcpy(s->expired_tube, name, tube.len);
        s->expired_tube_len = tube.len;
        s->visited_tubes++;
    }
    return true;
}

void history_erase(struct history_store *s, uint64_t now_ms)
{
    if (s->has_expired && now_ms >= s->next_erase_ms) {
        for (bool has_row = history_db_run(&s->db, SQL_CHECKPOINT, ""); has_row;) {
            has_row = history_db_next(&s->db);
        }
        s->has_expired = false;
        s->next_erase_ms = now_ms + ERASE_INTERVAL_MS;
    }
}

uint64_t history_untrimmed_since_ms(struct history_db *db, struct cb_span ns, struct cb_span tube)
{
    uint64_t bucket = history_share(ns) % LOSS_BUCKETS;
    bool has_loss = tube.len > 0 ? history_db_run(db, SQL_READ_TUBE_LOSS, "nn", bucket,
                                                  history_share(tube) % LOSS_BUCKETS)
                                 : history_db_run(db, SQL_READ_LOSS, "n", bucket);
    return has_loss ? history_db_number(db, 0) : 0;
}

/* `name` is the tube that `doctor` will report, if any. */
static void
note_tube_loss(struct history_db *db, struct cb_span tube, uint64_t since_ms, struct cb_span name)
{
    (void)history_db_run(db, SQL_WRITE_TUBE_LOSS, "nns", history_share(tube) % LOSS_BUCKETS,
                         since_ms, name);
}

void history_follow_move(struct history_db *db, const struct history_record *r)
{
    if (r->kept_in.len > 0 && r->fields.steps[0].kind != CB_STEP_PUT &&
        r->fields.steps[0].kind != CB_STEP_RESTORED) {
        uint64_t since_ms =
            history_untrimmed_since_ms(db, cb_namespace_of(r->kept_in), CB_SPAN_NULL);
        note_tube_loss(db, r->kept_in, since_ms, CB_SPAN_NULL);
    }
}

/* An empty `tube` stands for existing jobs with error texts, which can be in any tube. */
static void
note_loss(struct history_db *db, uint64_t bucket, struct cb_span tube, uint64_t since_ms)
{
    (void)history_db_run(db, SQL_WRITE_LOSS, "nn", bucket, since_ms);
    if (tube.len > 0) {
        note_tube_loss(db, tube, since_ms, tube);
    } else {
        (void)history_db_run(db, SQL_WRITE_WIDE_LOSS, "n", bucket);
    }
}

/* Deletes the first rows of the running statement, and records each tube's loss. Returns their
 * number. */
static size_t drop_rows(struct history_store *s, enum history_sql deletion)
{
    struct history_db *db = &s->db;
    struct row rows[TRIM_RECORDS];
    struct history_tube tubes[TRIM_RECORDS];
    size_t n = 0;
    do {
        rows[n] = read_row(db);
        tubes[n++] = history_db_copy_tube(db, history_db_bytes(db, 4));
    } while (n < TRIM_RECORDS && history_db_next(db));
    for (size_t i = 0; i < n; i++) {
        struct cb_span tube = cb_span_str(tubes[i].text);
        delete_row(db, deletion, &rows[i], tube);
        if (i + 1 == n || rows[i + 1].bucket != rows[i].bucket ||
            strcmp(tubes[i + 1].text, tubes[i].text) != 0) {
            uint64_t at_ms = deletion == SQL_DELETE_DONE ? rows[i].key / 1000 : history_place_ms(s);
            note_loss(db, rows[i].bucket, tube, at_ms + 1);
        }
    }
    s->counters.dropped += n;
    return n;
}

/* Removes the oldest records of a tube, its finished jobs first. Returns their number. */
static size_t drop_from_tube(struct history_store *s, struct cb_span tube)
{
    if (history_db_run(&s->db, SQL_TUBE_DONE, "s", tube)) {
        return drop_rows(s, SQL_DELETE_DONE);
    }
    return history_db_run(&s->db, SQL_TUBE_OPEN, "s", tube) ? drop_rows(s, SQL_DELETE_OPEN) : 0;
}

/* Removes the oldest records of a share that has `bytes`. Returns their number.
 *
 * A few old jobs that still exist, such as buried ones, keep their records. Many must not, or jobs
 * that were forgotten in one-off tubes would displace every job that finishes. */
static size_t drop_from_share(struct history_store *s, uint64_t share, uint64_t bytes)
{
    struct history_db *db = &s->db;
    uint64_t spared = cb_min(bytes / LARGE_TUBE_DIVISOR / CB_HISTORY_TEXT_MAX, SPARED_JOBS_MAX);
    if (!history_db_run(db, SQL_HAS_OLDER_OPEN, "nn", share, spared) &&
        history_db_run(db, SQL_SHARE_DONE, "n", share)) {
        return drop_rows(s, SQL_DELETE_DONE);
    }
    for (uint64_t has_error = 0; has_error <= 1; has_error++) {
        if (history_db_run(db, SQL_SHARE_OPEN, "nn", share, has_error)) {
            return drop_rows(s, SQL_DELETE_OPEN);
        }
    }
    return 0;
}

/* Trims the largest share, or only its largest tube if that is large. Returns its work in records;
 * 0: no share is left. */
static size_t drop_oldest(struct history_store *s)
{
    struct history_db *db = &s->db;
    struct history_tube tube = {""};
    history_db_store_charges(db);
    if (!history_db_run(db, SQL_LARGEST_SHARE, "")) {
        return 0;
    }
    uint64_t share = history_db_number(db, 0);
    uint64_t share_bytes = history_db_number(db, 1), bytes = share_bytes;
    if (history_db_run(db, SQL_LARGEST_TUBE, "n", share)) {
        tube = history_db_copy_tube(db, history_db_bytes(db, 0));
        bytes = history_db_number(db, 1);
    }
    size_t n = tube.text[0] != '\0' && bytes >= share_bytes / LARGE_TUBE_DIVISOR
                   ? drop_from_tube(s, cb_span_str(tube.text))
                   : drop_from_share(s, share, share_bytes);
    if (n == 0) {
        /* Its bytes were those of records that another job with the same id has replaced. */
        history_db_charge(db, share, cb_span_str(tube.text), 0, -(int64_t)cb_min(bytes, INT64_MAX));
    }
    return cb_max(n, 1);
}

static uint64_t used_pages(struct history_db *db)
{
    return cb_excess(history_db_value(db, SQL_PAGES), history_db_value(db, SQL_FREE_PAGES));
}

bool history_trim(struct history_store *s, uint64_t bytes_max)
{
    struct history_db *db = &s->db;
    uint64_t pages_max = (bytes_max - cb_min(bytes_max / 2, LOG_BYTES_MAX)) /
                         cb_max(history_db_value(db, SQL_PAGE_SIZE), 1);
    size_t work = 0;
    for (size_t n = 1; n > 0 && work < HISTORY_TRIMMED_MIN && used_pages(db) > pages_max;
         work += n) {
        n = drop_oldest(s);
    }
    /* Some free pages stay, because new records would need them again at once. */
    uint64_t pages = history_db_value(db, SQL_PAGES);
    uint64_t free_pages = history_db_value(db, SQL_FREE_PAGES);
    bool shrinks = free_pages > FREE_PAGES_MIN &&
                   (pages > pages_max + pages_max / 64 || free_pages > pages / 4);
    s->has_expired |= shrinks; /* only a checkpoint makes the file shorter */
    bool has_row = shrinks && history_db_run(db, SQL_SHRINK, "");
    while (has_row) { /* it frees a page in each step */
        has_row = history_db_next(db);
    }
    return work >= HISTORY_TRIMMED_MIN || shrinks;
}
