#include "ctl/jobs/ctl_history.h"

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_clock.h"
#include "ctl/client/ctl_rpc.h"
#include "ctl/client/ctl_status.h"
#include "ctl/jobs/ctl_record.h"

/* A member that is further behind the others may be cut off. */
#define LAG_MAX_MS 1000
/* Limits the wait for a member whose history hangs. */
#define PROBE_NS CB_NS_PER_S
/* A dashboard runs for months, so the member is chosen again after this time. */
#define CHOICE_NS (10 * CB_NS_PER_S)

struct ctl_history {
    const struct ctl_targets *targets;
    struct ctl_rpc rpc;
    bool is_open;
    struct wire_history_page page;
    struct cb_buf errors;
    uint64_t chosen_ns;
    bool has_failed; /* no member has answered since then, so later pages do not wait again */
};

static uint64_t now_ns(void)
{
    return cb_clock_monotonic_ns(cb_clock_system());
}

struct ctl_history *ctl_history_open(const struct ctl_targets *targets)
{
    struct ctl_history *h = cb_calloc(1, sizeof(*h));
    h->targets = targets;
    return h;
}

static void disconnect(struct ctl_history *h)
{
    if (h->is_open) {
        ctl_rpc_close(&h->rpc);
    }
    h->is_open = false;
}

void ctl_history_close(struct ctl_history *h)
{
    if (h != NULL) {
        disconnect(h);
        wire_history_page_fini(&h->page);
        cb_buf_fini(&h->errors);
        cb_free(h);
    }
}

const struct wire_history_page *ctl_history_page(const struct ctl_history *h)
{
    return &h->page;
}

/* ---- which member ---- */

struct candidate {
    struct ctl_rpc rpc;
    const char *address;
    bool has_answered;
    uint64_t since_ms, applied_ms;
};

/* Returns the latest `applied_ms`. */
static uint64_t probe(struct ctl_history *h, struct candidate *all, unsigned n)
{
    struct cb_buf request = CB_BUF_NULL;
    uint64_t applied_ms = 0;
    wire_history_query_encode(&(struct wire_history_query){.cluster = h->targets->cluster},
                              &request);
    for (struct candidate *c = all; c < all + n; c++) {
        ctl_rpc_open(&c->rpc, c->address, CTL_RPC_DEADLINE,
                     n > 1 ? PROBE_NS : h->targets->timeout_ns);
        ctl_rpc_start(&c->rpc, WIRE_JOBS_LIST_HISTORY, cb_buf_span(&request));
    }
    for (struct candidate *c = all; c < all + n; c++) {
        c->has_answered = ctl_rpc_wait(&c->rpc) &&
                          wire_history_page_decode(&h->page, cb_buf_span(&c->rpc.reply)) == WIRE_OK;
        c->since_ms = h->page.complete_since_ms;
        c->applied_ms = c->has_answered ? h->page.applied_ms : 0;
        applied_ms = cb_max(applied_ms, c->applied_ms);
    }
    cb_buf_fini(&request);
    return applied_ms;
}

static void explain(const struct candidate *all, unsigned n, struct cb_buf *error)
{
    cb_buf_append_str(error, "cannot read the history of jobs: ");
    if (n == 0) {
        cb_buf_append_str(error, "no node replies; see 'coolbeans status'");
    } else if (all[0].rpc.code == RPC_UNIMPLEMENTED || all[0].rpc.code == RPC_PERMISSION_DENIED) {
        cb_buf_append_str(error,
                          "the nodes' release has none, or this certificate may not read it");
    } else {
        cb_buf_printf(error, "%s: %s", all[0].address, all[0].rpc.message);
    }
}

static bool connect_to_best(struct ctl_history *h, struct cb_buf *error)
{
    struct ctl_status *status = cb_malloc(sizeof(*status));
    struct candidate all[CB_CLUSTER_NODES_MAX];
    const struct candidate *best = NULL;
    unsigned n = 0;
    ctl_status_ask(status, h->targets->v, h->targets->n, CTL_STATUS_TIMEOUT_MS);
    for (const struct ctl_member *m = status->members; m < status->members + status->n; m++) {
        if (m->alive) {
            all[n++] = (struct candidate){.address = m->dialed};
        }
    }
    uint64_t applied_ms = probe(h, all, n);
    for (const struct candidate *c = all; c < all + n; c++) {
        if (c->has_answered && c->applied_ms + LAG_MAX_MS >= applied_ms &&
            (best == NULL || c->since_ms < best->since_ms)) {
            best = c;
        }
    }
    if (best != NULL) {
        ctl_rpc_open(&h->rpc, best->address, CTL_RPC_DEADLINE, h->targets->timeout_ns);
    } else {
        explain(all, n, error);
    }
    for (unsigned i = 0; i < n; i++) {
        ctl_rpc_close(&all[i].rpc);
    }
    cb_free(status);
    h->chosen_ns = now_ns();
    h->has_failed = false;
    return h->is_open = best != NULL;
}

static bool is_choice_old(const struct ctl_history *h)
{
    return now_ns() - h->chosen_ns > CHOICE_NS;
}

/* Positions are nearly the same on all members, so another one can continue a listing. */
static bool read_page(struct ctl_history *h, struct wire_history_query *query, struct cb_buf *error)
{
    struct cb_buf request = CB_BUF_NULL;
    bool ok = false;
    if (is_choice_old(h)) {
        disconnect(h);
    }
    query->cluster = h->targets->cluster;
    wire_history_query_encode(query, &request);
    for (unsigned tries = 2; !ok && tries > 0 && (h->is_open || connect_to_best(h, error));
         tries--) {
        ok = ctl_rpc_call(&h->rpc, WIRE_JOBS_LIST_HISTORY, cb_buf_span(&request)) &&
             wire_history_page_decode(&h->page, cb_buf_span(&h->rpc.reply)) == WIRE_OK;
        if (!ok && tries == 1) {
            cb_buf_printf(error, "cannot read the history of jobs: %s", h->rpc.message);
        }
        if (!ok) {
            disconnect(h);
        }
    }
    cb_buf_fini(&request);
    return ok;
}

/* ---- jobs by their ids ---- */

/* Visits the records that exist for these jobs, in their order, each with the index of its job. */
static bool look_up(struct ctl_history *h,
                    const struct wire_job_row *jobs,
                    size_t n,
                    void (*visit)(void *data, size_t i, const struct wire_record *record),
                    void *data,
                    struct cb_buf *error)
{
    for (size_t at = 0; at < n;) {
        struct wire_history_query query = {.n_ids = (uint32_t)cb_min(n - at, WIRE_RECORDS_MAX)};
        for (uint32_t i = 0; i < query.n_ids; i++) {
            query.ids[i] = jobs[at + i].id;
        }
        if (!read_page(h, &query, error)) {
            return false;
        }
        size_t end = at + (h->page.next != 0 ? cb_min(h->page.next, query.n_ids) : query.n_ids);
        for (uint32_t k = 0; at < end; at++) {
            if (k < h->page.n_records && h->page.records[k].id == jobs[at].id) {
                visit(data, at, &h->page.records[k++]);
            }
        }
    }
    return true;
}

static void take_record(void *found, size_t i, const struct wire_record *r)
{
    ((const struct wire_record **)found)[i] = r;
}

bool ctl_history_find(struct ctl_history *h, uint64_t id, const struct wire_record **out)
{
    struct cb_buf ignored = CB_BUF_NULL;
    *out = NULL;
    bool ok = h->targets->n > 0 && (!h->has_failed || is_choice_old(h)) &&
              look_up(h, &(struct wire_job_row){.id = id}, 1, take_record, out, &ignored);
    h->has_failed = !ok;
    cb_buf_fini(&ignored);
    return ok;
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
    if (n == 0 || (h->has_failed && !is_choice_old(h))) {
        return;
    }
    struct error_search search = {jobs, &h->errors};
    struct cb_buf ignored = CB_BUF_NULL;
    cb_buf_clear(&h->errors);
    h->has_failed = !look_up(h, jobs, n, copy_error, &search, &ignored);
    for (size_t i = 0, at = 0; i < n; at += jobs[i++].error.len) {
        jobs[i].error.ptr = jobs[i].error.len > 0 ? cb_buf_span(&h->errors).ptr + at : NULL;
    }
    cb_buf_fini(&ignored);
}

bool ctl_history_may_lack_error(const struct ctl_history *h, const struct wire_job_row *job)
{
    uint64_t now_ms = cb_clock_wall_ns(cb_clock_system()) / CB_NS_PER_MS;
    enum { MARGIN_MS = 1000 }; /* a text comes before its failure, and the row is a little old */
    uint64_t ago_ms = job->cause_ago_ms != 0 ? job->cause_ago_ms : job->age_ms;
    uint64_t sent_ms = cb_excess(now_ms, ago_ms + MARGIN_MS);
    return job->error.len == 0 && job->condition != CB_CONDITION_NONE &&
           job->cause != CB_CAUSE_EXCEPTION &&
           (h->has_failed || sent_ms < h->page.complete_since_ms);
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
    return look_up(h, jobs, n, mark_run, &search, error);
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

static void narrow(struct ctl_history_listing *l, struct cb_span group)
{
    require(&l->query, span_or_empty(l->filter->schedule));
    require(&l->query, group);
    for (size_t i = 0; i < l->filter->n_fields; i++) {
        const struct ctl_filter_field *field = &l->filter->fields[i];
        /* A longer value ends with a digest. */
        require(&l->query, cb_span(field->value, cb_min(field->value_len, CB_GROUP_NAME_MAX / 2)));
    }
    require(&l->query, span_or_empty(l->filter->grep));
}

static bool
matches(const struct ctl_history_listing *l, struct cb_span group, const struct wire_record *r)
{
    if (r->position == 0 || (l->filter->group != NULL && !cb_span_eq(r->group, group)) ||
        (l->filter->schedule != NULL && !is_run_of(r, l->filter->schedule))) {
        return false;
    }
    bool is_match = ctl_filter_matches(l->filter, r->body, CB_SPAN_NULL);
    for (uint32_t i = 0; i < r->n_steps && !is_match; i++) {
        is_match = r->steps[i].kind == CB_STEP_ERROR &&
                   ctl_filter_matches(l->filter, r->body, r->steps[i].text);
    }
    return is_match;
}

bool ctl_history_list(struct ctl_history *h,
                      struct ctl_history_listing *l,
                      ctl_record_fn visit,
                      void *data,
                      struct cb_buf *error)
{
    const struct ctl_filter *filter = l->filter;
    struct wire_history_query *query = &l->query;
    uint8_t name[CB_GROUP_NAME_MAX];
    struct cb_span group =
        filter->group != NULL ? cb_group_name(cb_span_str(filter->group), name) : CB_SPAN_NULL;
    bool is_filtered = filter->group != NULL || ctl_filter_needs_bodies(filter);
    uint64_t limit = l->limit;
    bool ok;
    narrow(l, group);
    do {
        query->limit = (uint32_t)cb_min(is_filtered ? UINT64_MAX : limit, WIRE_RECORDS_MAX);
        ok = read_page(h, query, error);
        uint32_t i = 0;
        for (; ok && limit > 0 && i < h->page.n_records; i++) {
            if (matches(l, group, &h->page.records[i])) {
                visit(data, &h->page.records[i]);
                limit--;
            }
        }
        query->from = ok && i < h->page.n_records ? h->page.records[i].position : h->page.next;
    } while (ok && limit > 0 && query->from != 0 && (l->until_ns == 0 || now_ns() < l->until_ns));
    query->n_texts = 0;
    return ok;
}
