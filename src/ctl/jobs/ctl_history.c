#include "ctl/jobs/ctl_history.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/cli.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_record.h"
#include "ctl/jobs/history_members.h"
#include "ctl/jobs/history_merge.h"

/* A member that is further behind the others may be cut off, so it cannot say what is complete. */
#define LAG_MAX_MS 1000
/* A dashboard runs for months, so it searches for the members again after this time. */
#define SEARCH_NS (10 * CB_NS_PER_S)
#define RETRY_MS 100
/* Members trim at slightly different moments. A head start below this part of a history is none. */
#define HEAD_START_DIVISOR 50

struct ctl_history {
    const struct ctl_targets *targets;
    struct history_members members;
    uint64_t searched_ns;
    struct wire_history_page listed[CB_CLUSTER_NODES_MAX], found[CB_CLUSTER_NODES_MAX];
    struct wire_history_page of_tube[CB_CLUSTER_NODES_MAX];
    struct wire_history_query asked; /* for those pages, in this answer */
    struct ctl_coverage coverage;
    struct wire_record record;
    struct cb_buf errors;
};

static uint64_t now_ns(void)
{
    return cb_clock_monotonic_ns(cb_clock_system());
}

static uint64_t wall_ms(void)
{
    return cb_clock_wall_ns(cb_clock_system()) / CB_NS_PER_MS;
}

struct ctl_history *ctl_history_open(const struct ctl_targets *targets)
{
    struct ctl_history *h = cb_calloc(1, sizeof(*h));
    h->targets = targets;
    return h;
}

void ctl_history_close(struct ctl_history *h)
{
    if (h == NULL) {
        return;
    }
    history_members_close(&h->members);
    for (size_t i = 0; i < CB_CLUSTER_NODES_MAX; i++) {
        wire_history_page_fini(&h->listed[i]);
        wire_history_page_fini(&h->found[i]);
        wire_history_page_fini(&h->of_tube[i]);
    }
    cb_buf_fini(&h->coverage.problems);
    cb_buf_fini(&h->errors);
    cb_free(h);
}

const struct ctl_coverage *ctl_history_coverage(const struct ctl_history *h)
{
    return &h->coverage;
}

/* ---- asking the members ---- */

static bool is_readable(const struct ctl_history *h, unsigned member)
{
    return h->members.v[member].failure[0] == '\0';
}

static void search(struct ctl_history *h, bool is_patient)
{
    history_members_search(&h->members, h->targets, is_patient);
    h->searched_ns = now_ns();
}

/* Only between two answers, so that a member that has failed in one stays named in it. */
static void begin_answer(struct ctl_history *h)
{
    h->asked.tube[0] = '\0';
    if (h->searched_ns == 0 || now_ns() - h->searched_ns > SEARCH_NS) {
        search(h, false);
    }
}

static void
ask(struct ctl_history *h, struct wire_history_query *query, struct wire_history_page *pages)
{
    uint64_t changed_ms = 0;
    query->cluster = h->targets->cluster;
    history_members_ask(&h->members, query, pages);
    for (unsigned i = 0; i < h->members.n; i++) {
        changed_ms = cb_max(changed_ms, pages[i].keep_changed_ms);
    }
    for (unsigned i = 0; i < h->members.n; i++) {
        if (is_readable(h, i) && pages[i].applied_ms < changed_ms) { /* it has removed records */
            wire_history_page_fini(&pages[i]);
            strcpy(h->members.v[i].failure, "it has not applied the last change of 'keep' yet");
        }
    }
}

/* One member that has every step is enough, because its record has the most steps. */
static bool find_coverage(struct ctl_history *h, const struct wire_history_page *pages)
{
    struct ctl_coverage *c = &h->coverage;
    uint64_t applied_ms = 0;
    cb_buf_clear(&c->problems);
    *c = (struct ctl_coverage){.problems = c->problems};
    for (unsigned i = 0; i < h->members.n; i++) {
        const struct history_member *m = &h->members.v[i];
        const char *cause = is_readable(h, i) ? pages[i].trouble : m->failure;
        if (cause[0] != '\0') {
            cb_buf_printf(&c->problems, "%s%s: ", cb_buf_len(&c->problems) > 0 ? "; " : "",
                          m->name);
            ctl_text_escape_prose(&c->problems, cb_span_str(cause), SIZE_MAX);
        }
        if (is_readable(h, i) && pages[i].applied_ms >= applied_ms) {
            applied_ms = pages[i].applied_ms;
            c->kept_ms = pages[i].kept_ms;
        }
        c->exists = true;
        c->is_readable |= is_readable(h, i);
    }
    c->since_ms = wall_ms();
    for (unsigned i = 0; i < h->members.n; i++) {
        if (is_readable(h, i) && pages[i].trouble[0] == '\0' &&
            pages[i].applied_ms + LAG_MAX_MS >= applied_ms) {
            c->since_ms =
                cb_min(c->is_recording ? c->since_ms : UINT64_MAX, pages[i].complete_since_ms);
            c->is_recording = true;
        }
    }
    return c->is_readable;
}

bool ctl_history_check(const struct ctl_history *h, struct cb_buf *error)
{
    if (!h->coverage.is_readable) {
        cb_buf_printf(error, "cannot read the history of jobs: %.*s%s",
                      CTL_TEXT(cb_buf_span(&h->coverage.problems)),
                      h->members.n == 0 ? "no node is known" : "");
    }
    return h->coverage.is_readable;
}

static const struct wire_record *record_in(const struct wire_history_page *page, uint64_t id)
{
    for (uint32_t i = 0; i < page->n_records; i++) {
        if (page->records[i].id == id) {
            return &page->records[i];
        }
    }
    return NULL;
}

/* A member that has missed a change of `keep` in a gap still has the records that it removed. */
static bool is_removed(struct ctl_history *h,
                       const struct history_copies *copies,
                       const struct wire_history_page *pages)
{
    const struct wire_record *r = history_merge_choose(copies);
    unsigned readable = 0;
    bool may_be_removed = false, is_known = false;
    for (unsigned i = 0; i < h->members.n; i++) {
        readable += is_readable(h, i);
        may_be_removed |= r->position != 0 && r->position / 1000 <= pages[i].keep_changed_ms;
    }
    if (!may_be_removed || copies->n >= readable || r->tube.len > CB_TUBE_NAME_MAX) {
        return false;
    }
    if (!cb_span_eq(r->tube, cb_span_str(h->asked.tube))) {
        (void)snprintf(h->asked.tube, sizeof(h->asked.tube), "%.*s", CTL_TEXT(r->tube));
        ask(h, &h->asked, h->of_tube);
    }
    for (unsigned i = 0; i < h->members.n; i++) {
        is_known |= r->position < h->of_tube[i].removed_position;
    }
    return is_known;
}

/* ---- jobs by their ids ---- */

/* Fills `h->found`. Returns for how many of the first ids all members have answered. */
static uint32_t ask_for_ids(struct ctl_history *h, struct wire_history_query *query)
{
    uint64_t n = query->n_ids;
    ask(h, query, h->found);
    for (unsigned i = 0; i < h->members.n; i++) {
        n = h->found[i].next != 0 ? cb_min(n, h->found[i].next) : n;
    }
    return (uint32_t)n;
}

/* Visits the records that exist for these jobs, in their order, each with the index of its job. */
static void look_up(struct ctl_history *h,
                    const struct wire_job_row *jobs,
                    size_t n,
                    void (*visit)(void *data, size_t i, const struct wire_record *record),
                    void *data)
{
    begin_answer(h);
    for (size_t at = 0; at < n;) {
        struct wire_history_query query = {.n_ids = (uint32_t)cb_min(n - at, WIRE_RECORDS_MAX)};
        for (uint32_t i = 0; i < query.n_ids; i++) {
            query.ids[i] = jobs[at + i].id;
        }
        for (size_t end = at + ask_for_ids(h, &query); at < end; at++) {
            struct history_copies copies = {0};
            for (unsigned i = 0; i < h->members.n; i++) {
                copies.v[copies.n] = record_in(&h->found[i], jobs[at].id);
                copies.n += copies.v[copies.n] != NULL;
            }
            if (copies.n > 0 && !is_removed(h, &copies, h->found)) {
                history_merge(&copies, &h->record);
                visit(data, at, &h->record);
            }
        }
    }
    (void)find_coverage(h, h->found);
}

static void take_record(void *found, size_t i, const struct wire_record *r)
{
    ((const struct wire_record **)found)[i] = r;
}

static bool has_slow_member(const struct ctl_history *h)
{
    bool is_slow = false;
    for (unsigned i = 0; i < h->members.n; i++) {
        is_slow |= h->members.v[i].may_be_slow;
    }
    return is_slow;
}

const struct wire_record *ctl_history_find(struct ctl_history *h, uint64_t id, bool insists)
{
    uint64_t until_ns = now_ns() + (insists ? h->targets->timeout_ns : 0);
    for (;;) {
        const struct wire_record *found = NULL;
        look_up(h, &(struct wire_job_row){.id = id}, 1, take_record, &found);
        if ((found != NULL && found->position != 0) || !has_slow_member(h) ||
            now_ns() >= until_ns) {
            return found;
        }
        ctl_rpc_sleep(RETRY_MS);
        search(h, true);
    }
}

struct error_search {
    struct wire_job_row *jobs;
    struct cb_buf *texts;
};

static void copy_error(void *data, size_t i, const struct wire_record *record)
{
    const struct error_search *s = data;
    struct cb_span error = ctl_record_error(record, s->jobs[i].reserves);
    cb_buf_append(s->texts, error.ptr, error.len);
    s->jobs[i].error.len = error.len;
}

void ctl_history_add_errors(struct ctl_history *h, struct wire_job_row *jobs, size_t n)
{
    if (n == 0) {
        return;
    }
    cb_buf_clear(&h->errors);
    look_up(h, jobs, n, copy_error, &(struct error_search){jobs, &h->errors});
    for (size_t i = 0, at = 0; i < n; at += jobs[i++].error.len) {
        jobs[i].error.ptr = jobs[i].error.len > 0 ? cb_buf_span(&h->errors).ptr + at : NULL;
    }
}

bool ctl_history_may_lack_error(const struct ctl_history *h, const struct wire_job_row *job)
{
    enum { MARGIN_MS = 1000 }; /* a text comes before its failure, and the row is a little old */
    uint64_t ago_ms = job->cause_ago_ms != 0 ? job->cause_ago_ms : job->age_ms;
    return job->error.len == 0 && job->condition != CB_CONDITION_NONE &&
           job->cause != CB_CAUSE_EXCEPTION &&
           cb_excess(wall_ms(), ago_ms + MARGIN_MS) < h->coverage.since_ms;
}

static bool is_run_of(const struct wire_record *r, const char *schedule)
{
    const struct wire_step *put = wire_record_find(r, CB_STEP_PUT);
    return put != NULL && cb_span_eq(put->text, cb_span_str(schedule));
}

struct run_search {
    bool *is_run;
    const char *schedule;
};

static void mark_run(void *data, size_t i, const struct wire_record *record)
{
    const struct run_search *s = data;
    s->is_run[i] = is_run_of(record, s->schedule);
}

bool ctl_history_find_runs(struct ctl_history *h,
                           const struct wire_job_row *jobs,
                           size_t n,
                           const char *schedule,
                           bool *is_run,
                           struct cb_buf *error)
{
    struct run_search search = {memset(is_run, 0, n * sizeof(*is_run)), schedule};
    look_up(h, jobs, n, mark_run, &search);
    return n == 0 || ctl_history_check(h, error);
}

/* ---- finished jobs ---- */

/* Lets the node skip the records that lack a part of `text`. */
static void require(struct wire_history_query *query, struct cb_span text)
{
    for (struct cb_span part; query->n_texts < WIRE_HISTORY_TEXTS_MAX &&
                              (part = ctl_filter_take_literal(&text)).len > 0;) {
        query->texts[query->n_texts++] = cb_span(part.ptr, cb_min(part.len, CB_HISTORY_TEXT_MAX));
    }
}

static struct cb_span span_or_empty(const char *text)
{
    return cb_span_str(text != NULL ? text : "");
}

/* A listing while it runs. */
struct list {
    struct ctl_history *history;
    struct ctl_history_listing *listing;
    struct cb_span group;
    uint64_t left;
    ctl_record_fn visit;
    void *data;
};

static void narrow(struct ctl_history_listing *l, struct cb_span group)
{
    require(&l->query, span_or_empty(l->filter->schedule));
    require(&l->query, group);
    struct cb_span texts[CTL_FILTER_TEXTS_MAX];
    for (size_t i = 0, n = ctl_filter_required_texts(l->filter, true, texts); i < n; i++) {
        require(&l->query, texts[i]);
    }
}

static bool matches(const struct list *l, const struct wire_record *r)
{
    const struct ctl_filter *filter = l->listing->filter;
    if (r->position == 0 || (filter->group != NULL && !cb_span_eq(r->group, l->group)) ||
        (filter->schedule != NULL && !is_run_of(r, filter->schedule))) {
        return false;
    }
    struct cb_buf errors = CB_BUF_NULL; /* no searched text has the NUL that separates them */
    for (uint32_t i = 0; i < r->n_steps; i++) {
        if (r->steps[i].kind == CB_STEP_ERROR) {
            cb_buf_append(&errors, r->steps[i].text.ptr, r->steps[i].text.len);
            cb_buf_append(&errors, "", 1);
        }
    }
    bool is_match = ctl_filter_matches(filter, r->body, r->size, cb_buf_span(&errors));
    cb_buf_fini(&errors);
    return is_match;
}

/* A member's record that matches. Positions count down if the newest come first. */
struct candidate {
    uint64_t order, id, position;
};

static uint64_t order_of(const struct list *l, uint64_t position)
{
    return l->listing->query.is_oldest_first ? position : UINT64_MAX - position;
}

static int compare_candidates(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    return x->order != y->order ? (x->order > y->order) - (x->order < y->order)
                                : (x->id > y->id) - (x->id < y->id);
}

/* Sets `*next` to the position up to which all members have searched, and returns the number of
 * matches before it. Those that several members have at one position count once. */
static size_t collect(const struct list *l, struct candidate *out, uint64_t *next)
{
    const struct ctl_history *h = l->history;
    const struct wire_history_page *end = h->listed + h->members.n;
    size_t n = 0, distinct = 0;
    *next = 0;
    for (const struct wire_history_page *p = h->listed; p < end; p++) {
        *next = p->next != 0 && (*next == 0 || order_of(l, p->next) < order_of(l, *next)) ? p->next
                                                                                          : *next;
    }
    for (const struct wire_history_page *p = h->listed; p < end; p++) {
        for (uint32_t i = 0; i < p->n_records; i++) {
            const struct wire_record *r = &p->records[i];
            if ((*next == 0 || order_of(l, r->position) < order_of(l, *next)) && matches(l, r)) {
                out[n++] = (struct candidate){order_of(l, r->position), r->id, r->position};
            }
        }
    }
    qsort(out, n, sizeof(*out), compare_candidates);
    for (size_t i = 0; i < n; i++) {
        out[distinct] = out[i];
        distinct += distinct == 0 || compare_candidates(&out[distinct - 1], &out[i]) != 0;
    }
    return distinct;
}

/* A member that has not listed a job can still have it: with another end, or without the text that
 * was searched for. Returns for how many of the first candidates all copies are known. */
static size_t find_copies(struct ctl_history *h, const struct candidate *all, size_t n)
{
    struct wire_history_query query = {.n_ids = (uint32_t)cb_min(n, WIRE_RECORDS_MAX)};
    bool is_missing = false;
    for (uint32_t k = 0; k < query.n_ids; k++) {
        query.ids[k] = all[k].id;
        for (unsigned i = 0; i < h->members.n && !is_missing; i++) {
            is_missing = is_readable(h, i) && record_in(&h->listed[i], all[k].id) == NULL;
        }
    }
    return is_missing ? ask_for_ids(h, &query) : query.n_ids;
}

/* Members can have a job at different positions, even on different pages. It is visited at the
 * position of its best copy that matches, which needs no memory of earlier pages. */
static void visit_if_best(struct list *l, const struct candidate *c)
{
    struct ctl_history *h = l->history;
    const struct wire_history_query *q = &l->listing->query;
    struct history_copies all = {0}, matching = {0};
    for (unsigned i = 0; i < h->members.n; i++) {
        const struct wire_record *r = record_in(&h->listed[i], c->id);
        r = r != NULL || !is_readable(h, i) ? r : record_in(&h->found[i], c->id);
        if (r != NULL) {
            all.v[all.n++] = matching.v[matching.n] = r;
            matching.n += matches(l, r);
        }
    }
    if (history_merge_choose(&matching)->position != c->position ||
        is_removed(h, &all, h->listed)) {
        return;
    }
    history_merge(&all, &h->record);
    uint64_t ended_ms = ctl_record_end(&h->record)->at_ms;
    if (ended_ms >= q->since_ms && (q->until_ms == 0 || ended_ms <= q->until_ms)) {
        l->visit(l->data, &h->record);
        l->left -= l->left > 0;
    }
}

/* Returns where to go on. */
static uint64_t visit_pages(struct list *l)
{
    struct candidate *all = cb_calloc(CB_CLUSTER_NODES_MAX * WIRE_RECORDS_MAX, sizeof(*all));
    uint64_t next;
    size_t n = collect(l, all, &next), at = 0;
    /* A page cannot begin between two jobs at one position, so it passes its limit instead. */
    for (size_t known = 0;
         at < n && (l->left > 0 || (at > 0 && all[at].position == all[at - 1].position)); at++) {
        if (at == known) {
            known += find_copies(l->history, all + at, cb_clamp(l->left, 1, n - at));
        }
        visit_if_best(l, &all[at]);
    }
    next = at < n ? all[at].position : next;
    cb_free(all);
    return next;
}

bool ctl_history_list(struct ctl_history *h,
                      struct ctl_history_listing *listing,
                      ctl_record_fn visit,
                      void *data,
                      struct cb_buf *error)
{
    const struct ctl_filter *filter = listing->filter;
    struct wire_history_query *query = &listing->query;
    uint8_t name[CB_GROUP_NAME_MAX];
    struct list l = {.history = h,
                     .listing = listing,
                     .group = filter->group != NULL
                                  ? cb_group_name(cb_span_str(filter->group), name)
                                  : CB_SPAN_NULL,
                     .left = listing->limit,
                     .visit = visit,
                     .data = data};
    bool is_filtered = filter->group != NULL || ctl_filter_needs_bodies(filter);
    narrow(listing, l.group);
    begin_answer(h);
    uint64_t pages = 0;
    do {
        cli_progress("%" PRIu64 " pages of the history read", pages++);
        query->limit = (uint32_t)cb_min(is_filtered ? UINT64_MAX : l.left, WIRE_RECORDS_MAX);
        ask(h, query, h->listed);
        query->from = visit_pages(&l);
    } while (find_coverage(h, h->listed) && l.left > 0 && query->from != 0 &&
             (listing->until_ns == 0 || now_ns() < listing->until_ns));
    cli_progress_end();
    query->n_texts = 0;
    return ctl_history_check(h, error);
}

/* ---- each member's history ---- */

static uint64_t oldest_ms(const struct wire_history_page *page)
{
    const struct wire_step *end = page->n_records > 0 ? ctl_record_end(&page->records[0]) : NULL;
    return cb_min(end != NULL ? end->at_ms : UINT64_MAX,
                  page->oldest_open_ms != 0 ? page->oldest_open_ms : UINT64_MAX);
}

static void find_sole_holder(const struct ctl_history *h, struct ctl_history_survey *out)
{
    unsigned first = 0, others = 0;
    for (unsigned i = 1; i < h->members.n; i++) {
        first = oldest_ms(&h->listed[i]) < oldest_ms(&h->listed[first]) ? i : first;
    }
    uint64_t from_ms = oldest_ms(&h->listed[first]);
    uint64_t until_ms = wall_ms();
    for (unsigned i = 0; i < h->members.n; i++) {
        if (i != first && is_readable(h, i)) {
            others++;
            /* Each member converts its times with its own reading of the wall clock. */
            bool has_gap = h->listed[i].complete_since_ms + LAG_MAX_MS > from_ms;
            until_ms = cb_min(until_ms, has_gap ? oldest_ms(&h->listed[i]) : from_ms);
        }
    }
    uint64_t span_ms = cb_excess(wall_ms(), from_ms);
    if (others > 0 && cb_excess(until_ms, from_ms) > span_ms / HEAD_START_DIVISOR + LAG_MAX_MS) {
        memcpy(out->sole_holder, h->members.v[first].name, sizeof(out->sole_holder));
        struct cb_buf text = CB_BUF_NULL;
        ctl_record_print_time(&text, from_ms);
        cb_buf_append_str(&text, " to ");
        ctl_record_print_time(&text, until_ms);
        (void)snprintf(out->sole_period, sizeof(out->sole_period), "from %.*s",
                       CTL_TEXT(cb_buf_span(&text)));
        cb_buf_fini(&text);
    }
}

void ctl_history_survey(const struct ctl_targets *targets, struct ctl_history_survey *out)
{
    struct ctl_history *h = ctl_history_open(targets);
    *out = (struct ctl_history_survey){.n = 0};
    begin_answer(h);
    ask(h, &(struct wire_history_query){.is_oldest_first = true, .limit = 1}, h->listed);
    for (unsigned i = 0; i < h->members.n; i++) {
        const struct history_member *m = &h->members.v[i];
        out->is_in_use |= oldest_ms(&h->listed[i]) != UINT64_MAX;
        if (is_readable(h, i) || m->rpc.code == RPC_UNAVAILABLE ||
            m->rpc.code == RPC_DEADLINE_EXCEEDED) {
            struct ctl_history_state *state = &out->members[out->n++];
            memcpy(state->name, m->name, sizeof(state->name));
            memcpy(state->trimmed_tube, h->listed[i].trimmed_tube, sizeof(state->trimmed_tube));
            state->trimmed_to_ms = h->listed[i].trimmed_to_ms;
            (void)snprintf(state->trouble, sizeof(state->trouble), "%.*s", WIRE_HISTORY_TROUBLE_MAX,
                           is_readable(h, i) ? h->listed[i].trouble : m->failure);
        }
    }
    find_sole_holder(h, out);
    ctl_history_close(h);
}
