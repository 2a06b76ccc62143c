/* Compares the tool's merged answers with the log, while three members' histories have faults.
 *
 * The rules: what is shown is `true` and not `removed`; what a member has is `found`, and `listed`
 * once and in order; a claim is `complete`; the `file` survives and keeps its size.
 *
 * usage: test_merged_history [FIRST_SEED [COUNT]] */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_log.h"
#include "ctl/jobs/ctl_history.h"
#include "ctl/jobs/ctl_record.h"
#include "unit/node/history/history_rig.h"

#define SEEDS 12
/* One seed in so many has bodies that fill the file. */
#define LARGE_EVERY 6

static uint64_t seed;
static struct {
    uint64_t records, unknown_ends, filled_bodies, filled_errors, complete, removed, trimmed;
} seen;

#define EXPECT(rule, condition, id) ((condition) ? (void)0 : fail(rule, #condition, id))

static void fail(const char *rule, const char *condition, uint64_t id)
{
    fprintf(stderr, "seed %" PRIu64 ": after entry %" PRIu64 ", job %" PRIu64 " violates %s: %s\n",
            seed, rig.last, id, rule, condition);
    rig_stop();
    exit(1);
}

static uint64_t below(uint64_t n)
{
    return cb_rng_below(&rig.rng, n);
}

/* ---- the truth ---- */

static uint64_t keep_ms(uint64_t index, const struct rig_job *j)
{
    return rig.log[index].keep_s[j->tube] * 1000;
}

/* Returns the last entry after which the job's tube had no `keep`, or 0. */
static uint64_t last_unkept(const struct rig_job *j)
{
    uint64_t index = j->end != 0 ? j->end : rig.last;
    while (index >= j->put && keep_ms(index, j) > 0) {
        index--;
    }
    return index >= j->put ? index : 0;
}

/* Returns true if the job has ended, and its record must have gone since. Positions are finer than
 * stamps, so `margin_ms` says to which side an equal time counts. */
static bool is_removed(const struct rig_job *j, uint64_t margin_ms)
{
    for (uint64_t index = j->end; j->end != 0 && index <= rig.last; index++) {
        uint64_t until_ms = rig.log[cb_min(index + 1, rig.last)].stamp_ms;
        if (keep_ms(index, j) == 0 ||
            rig.log[j->end].stamp_ms + keep_ms(index, j) + margin_ms <= until_ms) {
            return true;
        }
    }
    return false;
}

/* ---- what the members have, one by one ---- */

struct copy {
    bool is_finished, has_real_end, has_body, has_text;
    uint64_t steps, errors; /* the second has a bit for each attempt */
};

struct check {
    struct ctl_filter filter;
    char tube[8], text[16];
    uint64_t applied; /* by every member that answers */
    uint64_t missed;  /* an entry before which some member may not know what was removed */
    uint64_t unseen;  /* the same for all members */
    struct copy copies[RIG_ENTRIES_MAX]; /* the best of each, by id */
    bool is_listed[RIG_ENTRIES_MAX];
    uint64_t last_end_ms;
    bool is_oldest_first;
};

static bool contains(struct cb_span bytes, const char *text)
{
    return bytes.len > 0 && memmem(bytes.ptr, bytes.len, text, strlen(text)) != NULL;
}

static struct copy copy_of(const struct check *c, const struct wire_record *r)
{
    struct copy copy = {.is_finished = r->position != 0,
                        .has_real_end = wire_record_find(r, CB_STEP_DELETED) != NULL,
                        .has_body = r->body.len > 0,
                        .has_text = contains(r->body, c->text),
                        .steps = r->n_steps};
    for (const struct wire_step *s = r->steps; s < r->steps + r->n_steps; s++) {
        copy.errors |= (uint64_t)(s->kind == CB_STEP_ERROR) << s->attempt;
        copy.has_text |= contains(s->text, c->text);
    }
    return copy;
}

static void add_copy(struct check *c, const struct wire_record *r)
{
    const struct copy copy = copy_of(c, r);
    struct copy *best = &c->copies[r->id];
    if (copy.has_real_end != best->has_real_end || copy.is_finished != best->is_finished) {
        bool wins = copy.has_real_end > best->has_real_end || copy.is_finished > best->is_finished;
        best->steps = wins ? copy.steps : best->steps;
    } else {
        best->steps = cb_max(best->steps, copy.steps);
    }
    best->is_finished |= copy.is_finished;
    best->has_real_end |= copy.has_real_end;
    best->has_body |= copy.has_body;
    best->has_text |= copy.is_finished && (copy.has_text || c->text[0] == '\0');
    best->errors |= copy.errors;
}

static void read_member(struct check *c, struct rig_member *m)
{
    struct wire_history_page page = {0};
    for (uint64_t id = 1; id < rig.log[rig.last].next_id;) {
        struct wire_history_query query = {0};
        while (query.n_ids < 128 && id < rig.log[rig.last].next_id) {
            query.ids[query.n_ids++] = id++;
        }
        EXPECT("found", rig_ask(m, &query, &page) && page.next == 0, id);
        for (uint32_t i = 0; i < page.n_records; i++) {
            add_copy(c, &page.records[i]);
        }
    }
    wire_history_page_fini(&page);
}

/* A member is left out once another one reports a change of `keep` that it has not applied. */
static void read_members(struct check *c)
{
    struct wire_history_page page = {0};
    bool answers[RIG_MEMBERS];
    uint64_t reported_ms = 0, changed = rig.last;
    while (!rig.log[changed].changes_keep) {
        changed--;
    }
    bool is_change_known = false;
    for (size_t i = 0; i < RIG_MEMBERS; i++) {
        struct rig_member *m = &rig.members[i];
        answers[i] = rig_ask(m, &(struct wire_history_query){0}, &page);
        reported_ms = cb_max(reported_ms, page.keep_changed_ms);
        is_change_known |= answers[i] && m->started < changed && m->applied >= changed;
    }
    c->applied = rig.last;
    c->unseen = UINT64_MAX;
    for (size_t i = 0; i < RIG_MEMBERS; i++) {
        struct rig_member *m = &rig.members[i];
        if (answers[i] && rig.log[m->applied].stamp_ms >= reported_ms) {
            read_member(c, m);
            c->applied = cb_min(c->applied, m->applied);
            c->unseen = cb_min(c->unseen, m->applied >= changed ? m->unseen : UINT64_MAX);
            c->missed = cb_max(c->missed,
                               m->applied < changed && !is_change_known ? UINT64_MAX : m->missed);
        }
    }
    wire_history_page_fini(&page);
}

/* ---- the checks ---- */

/* Returns how many of the job's steps since its last time without `keep` the record lacks. */
static uint64_t check_steps(const struct check *c, const struct wire_record *r)
{
    const struct rig_job *j = &rig.jobs[r->id];
    uint64_t unkept = last_unkept(j), missing = 0;
    uint32_t n = 0;
    for (uint64_t index = j->put; index <= (j->end != 0 ? j->end : rig.last); index++) {
        const struct rig_entry *e = &rig.log[index];
        const struct wire_step *s = &r->steps[n];
        bool is_next =
            e->id == r->id && n < r->n_steps && s->kind == e->step && s->attempt == e->attempt;
        if (is_next) {
            EXPECT("true", s->at_ms == RIG_WALL_MS + e->stamp_ms, r->id);
            EXPECT("true", s->kind != CB_STEP_ERROR || cb_span_eq(s->text, rig_error(index)),
                   r->id);
            EXPECT("removed", s->kind == CB_STEP_ERROR || index > unkept || index < c->missed,
                   r->id);
        }
        n += is_next;
        missing += e->id == r->id && !is_next && index > unkept;
    }
    bool has_unknown_end = n < r->n_steps && r->steps[n].kind == CB_STEP_MISSED_END && j->end != 0;
    EXPECT("true", n + has_unknown_end == r->n_steps, r->id);
    seen.unknown_ends += has_unknown_end;
    return missing;
}

static void check_record(const struct check *c, const struct wire_record *r)
{
    const struct rig_job *j = &rig.jobs[r->id];
    const struct copy shown = copy_of(c, r), *best = &c->copies[r->id];
    EXPECT("true", cb_span_eq(r->tube, cb_span_str(rig_tubes[j->tube])), r->id);
    EXPECT("true", r->body.len == 0 || cb_span_eq(r->body, rig_body(r->id)), r->id);
    /* An unknown end is later than the real one, and its record lasts that much longer. */
    EXPECT("removed",
           !shown.has_real_end || !is_removed(j, 2) || j->end < cb_min(c->missed, c->unseen),
           r->id);
    EXPECT("found", shown.has_real_end == best->has_real_end && shown.steps >= best->steps, r->id);
    EXPECT("found", shown.has_body == best->has_body && shown.errors == best->errors, r->id);
    (void)check_steps(c, r);
    seen.records++;
    seen.filled_errors += shown.steps > best->steps;
    seen.filled_bodies += shown.has_body && r->steps[0].kind != CB_STEP_PUT;
}

static void on_listed(void *data, const struct wire_record *r)
{
    struct check *c = data;
    uint64_t end_ms = ctl_record_end(r)->at_ms;
    EXPECT("listed", !c->is_listed[r->id] && c->copies[r->id].has_text, r->id);
    c->is_listed[r->id] = true;
    check_record(c, r);
    /* A search can match only a copy with an unknown end, which then decides the job's place. */
    if (c->text[0] == '\0') {
        EXPECT("listed",
               c->last_end_ms == 0 || end_ms == c->last_end_ms ||
                   c->is_oldest_first == (end_ms > c->last_end_ms),
               r->id);
        c->last_end_ms = end_ms;
    }
}

/* Each page is a new command. Returns the last one's claim of completeness. */
static uint64_t list_all(struct check *c)
{
    struct cb_buf error = CB_BUF_NULL;
    uint64_t from = 0, since_ms, limit = 1 + below(below(2) == 0 ? 20 : 600);
    do {
        struct ctl_history *h = ctl_history_open(&(struct ctl_targets){0});
        struct ctl_history_listing l = {
            .query = {.from = from, .is_oldest_first = c->is_oldest_first},
            .filter = &c->filter,
            .limit = limit};
        strcpy(l.query.tube, c->tube);
        bool ok = ctl_history_list(h, &l, on_listed, c, &error);
        from = ok ? l.query.from : 0;
        since_ms =
            ctl_history_coverage(h)->is_recording ? ctl_history_coverage(h)->since_ms : UINT64_MAX;
        ctl_history_close(h);
    } while (from != 0);
    cb_buf_fini(&error);
    return since_ms;
}

static void check_job(const struct check *c, struct ctl_history *h, uint64_t id, uint64_t since_ms)
{
    const struct rig_job *j = &rig.jobs[id];
    const struct copy *best = &c->copies[id];
    bool is_selected = c->tube[0] == '\0' || strcmp(c->tube, rig_tubes[j->tube]) == 0;
    EXPECT("found",
           c->is_listed[id] == (is_selected && best->has_text) ||
               (!c->is_listed[id] && is_removed(j, 0)),
           id);
    /* A list of all tubes makes its claim only for the times at which a tube had `keep`. */
    bool is_claimed =
        is_selected && RIG_WALL_MS + rig.log[j->put].stamp_ms >= since_ms && j->end != 0 &&
        j->end <= c->applied && c->missed != UINT64_MAX &&
        (c->tube[0] != '\0' ? keep_ms(rig.last, j) > 0 : last_unkept(j) == 0 && !is_removed(j, 0));
    if (is_claimed || below(4) == 0) {
        const struct wire_record *r = ctl_history_find(h, id, false);
        EXPECT("found", (r != NULL) == (best->steps > 0) || (r == NULL && is_removed(j, 0)), id);
        EXPECT("complete", !is_claimed || (r != NULL && r->body.len > 0 && check_steps(c, r) == 0),
               id);
        if (r != NULL) {
            check_record(c, r);
        }
    }
    seen.complete += is_claimed;
    seen.removed += is_removed(j, 2);
}

static void check_answers(void)
{
    static struct check c;
    c = (struct check){.is_oldest_first = below(2) == 0};
    strcpy(c.tube, below(2) == 0 ? "" : rig_tubes[below(RIG_TUBES)]);
    if (below(3) == 0) {
        (void)snprintf(c.text, sizeof(c.text), "%s%" PRIu64, below(2) == 0 ? "kind" : "cause",
                       below(4));
        c.filter.grep[0] = c.text;
    }
    read_members(&c);
    uint64_t since_ms = list_all(&c);
    const struct ctl_targets targets = {0};
    struct ctl_history *h = ctl_history_open(&targets);
    for (uint64_t id = 1; id < rig.log[rig.last].next_id; id++) {
        check_job(&c, h, id, since_ms);
    }
    ctl_history_close(h);
}

/* ---- a run ---- */

static void disturb(struct rig_member *m, bool is_large)
{
    switch (below(is_large ? 40 : 14)) {
    case 0:
        rig_crash(m);
        return;
    case 1:
        rig_transfer_state(m);
        return;
    case 2:
        if (below(3) == 0) {
            rig_replace(m);
        }
        return;
    case 3:
        m->task.mode = below(2) == 0 ? HISTORY_OFF : HISTORY_LOW_DISK;
        return;
    default:
        m->task.mode = HISTORY_ON;
    }
}

static void advance(struct rig_member *m, bool is_large)
{
    if (m->store == NULL) {
        rig_boot(m);
    }
    disturb(m, is_large);
    uint64_t until = below(5) == 0 ? cb_excess(rig.last, below(200)) : rig.last;
    uint64_t tasks_every = below(4) == 0 ? 1000 : 40; /* a slow thread lets its batch fill */
    while (m->store != NULL && m->applied < until) {
        rig_apply(m);
        if (below(tasks_every) == 0) {
            m->fails_writes = below(is_large ? 200 : 25) == 0;
            rig_run_task(m);
            m->fails_writes = false;
        }
    }
    if (m->store != NULL && below(8) == 0) {
        rig_crash(m);
    }
}

/* Without gaps, only a trim can end the member's claim. */
static void advance_without_faults(struct rig_member *m)
{
    if (m->store == NULL) {
        rig_boot(m);
    }
    while (m->applied < rig.last) {
        rig_apply(m);
        if (m->applied % 20 == 0) {
            rig_run_task(m);
        }
    }
}

static void run(void)
{
    bool is_large = seed % LARGE_EVERY == 0;
    rig_start(seed, is_large ? CB_HISTORY_TEXT_MAX - 1 : 24);
    while (rig.last < (is_large ? 7000 : 2000)) {
        for (uint64_t n = below(4) == 0 ? below(600) : below(100); n > 0; n--) {
            (!is_large && below(150) == 0 ? rig_append_change : rig_append_step)();
        }
        for (size_t i = 0; i < RIG_MEMBERS; i++) {
            if (i == 0 && seed % (2 * LARGE_EVERY) == 0) {
                advance_without_faults(&rig.members[i]);
            } else {
                advance(&rig.members[i], is_large);
            }
        }
        if (below(is_large ? 20 : 2) == 0) {
            check_answers();
        }
    }
    check_answers();
    for (size_t i = 0; i < RIG_MEMBERS; i++) {
        EXPECT("file", rig.members[i].task.counters.restarts == 0, 0);
        EXPECT("file", rig.members[i].task.counters.file_bytes <= HISTORY_BYTES_MIN, 0);
        seen.trimmed += is_large && rig.members[i].task.counters.file_bytes > HISTORY_BYTES_MIN / 2;
    }
    rig_stop();
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : SEEDS;
    cb_log_set_level(CB_LOG_ERROR);
    for (seed = first; seed < first + count; seed++) {
        run();
    }
    printf("%" PRIu64 " records: %" PRIu64 " unknown ends, %" PRIu64 " bodies and %" PRIu64
           " error texts from other members; %" PRIu64 " claimed, %" PRIu64 " removed; %" PRIu64
           " full files\n",
           seen.records, seen.unknown_ends, seen.filled_bodies, seen.filled_errors, seen.complete,
           seen.removed, seen.trimmed);
    bool has_seen_all = seen.unknown_ends > 0 && seen.filled_bodies > 0 && seen.filled_errors > 0 &&
                        seen.complete > 0 && seen.removed > 0 && seen.trimmed > 0;
    return count < SEEDS || has_seen_all ? 0 : 1;
}
