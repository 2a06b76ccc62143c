/* The events as the route `events` lists them. */
#include "common/base/cb_math.h"
#include "common/base/cb_sort.h"
#include "ctl/dashboard/monitor/dashboard_events.h"
#include "ctl/jobs/ctl_json.h"

#define SLOW_FACTOR 5         /* runs that take this many times as long are mentioned */
#define FAILING_LAG_MS 150000 /* a busy tube's `failing` counts no older failures */
#define SURGE_MARGIN_MS 3000  /* widens a selection by more than the error of a surge's times */

static const char *const kind_names[] = {
    [DASHBOARD_TROUBLE] = "trouble",   [DASHBOARD_FAILURES] = "failures",
    [DASHBOARD_PAUSE] = "pause",       [DASHBOARD_GROUP_PAUSE] = "group_pause",
    [DASHBOARD_OUTAGE] = "outage",     [DASHBOARD_LEADER] = "leader",
    [DASHBOARD_MEMBER] = "member",     [DASHBOARD_GAP] = "gap",
    [DASHBOARD_OVERFLOW] = "overflow",
};

struct listed {
    const struct dashboard_event *event;
    bool is_open;
};

static int newest_first(const void *a, const void *b)
{
    const struct dashboard_event *x = ((const struct listed *)a)->event;
    const struct dashboard_event *y = ((const struct listed *)b)->event;
    return x->start_ms != y->start_ms ? (x->start_ms < y->start_ms) - (x->start_ms > y->start_ms)
                                      : (x->id < y->id) - (x->id > y->id);
}

/* Borrows `end`, which is that of the last span. */
static json_t *spans_json(const struct dashboard_event *e, json_t *end, int64_t offset_ms)
{
    json_t *spans = json_array();
    for (uint64_t i = cb_excess(e->times, DASHBOARD_SPANS_MAX); i < e->times; i++) {
        const struct dashboard_span *s = &e->spans[i % DASHBOARD_SPANS_MAX];
        json_array_append_new(
            spans,
            json_pack("{s:I,s:o}", "start_ms", (json_int_t)s->start_ms + offset_ms, "end_ms",
                      i + 1 < e->times ? json_integer(s->end_ms + offset_ms) : json_incref(end)));
    }
    return spans;
}

/* Without a surge, retries can move the jobs' last failures to any later time. */
static json_t *selection_json(const struct dashboard_event *e, bool is_open, int64_t offset_ms)
{
    const struct dashboard_failures *f = &e->failures;
    const struct dashboard_span period =
        f->has_surge ? f->surge : (struct dashboard_span){e->start_ms - FAILING_LAG_MS, f->last_ms};
    bool has_end = !is_open && (f->has_surge || !f->has_retrying_jobs);
    return json_pack("{s:I,s:o?,s:b,s:b}", "since_ms",
                     (json_int_t)period.start_ms + offset_ms - SURGE_MARGIN_MS, "until_ms",
                     has_end ? json_integer(period.end_ms + offset_ms + SURGE_MARGIN_MS) : NULL,
                     "failed", f->has_failed_jobs, "retrying", f->has_retrying_jobs);
}

static json_t *event_json(const struct listed *l, int64_t offset_ms)
{
    const struct dashboard_event *e = l->event;
    const struct dashboard_failures *f = &e->failures;
    bool is_of_failures = e->kind == DASHBOARD_FAILURES;
    bool is_open = l->is_open && (!is_of_failures || f->is_ongoing);
    int64_t end_ms = is_of_failures ? f->last_ms : e->end_ms;
    json_t *end = is_open ? json_null() : json_integer(end_ms + offset_ms);
    json_t *event =
        json_pack("{s:I,s:s,s:o,s:s,s:o,s:i,s:I,s:o,s:o,s:b,s:b}", "id", (json_int_t)e->id, "kind",
                  kind_names[e->kind], "tube",
                  ctl_json_any_text(cb_span_str(dashboard_event_has_tube(e) ? e->name : "")),
                  "label", e->label, "text", ctl_json_any_text(cb_span_str(e->text)), "times",
                  (int)e->times, "start_ms", (json_int_t)e->start_ms + offset_ms, "end_ms", end,
                  "spans", spans_json(e, end, offset_ms), "start_unseen", e->is_start_unseen,
                  "end_unseen", e->is_end_unseen && (!is_of_failures || f->is_ongoing));
    if (e->kind == DASHBOARD_MEMBER) {
        ctl_json_set(event, "member", ctl_json_any_text(cb_span_str(e->name)));
    }
    if (e->kind == DASHBOARD_MEMBER || dashboard_event_has_tube(e)) {
        ctl_json_set(event, "text_ms", json_integer(e->text_ms + offset_ms));
    }
    if (is_of_failures) {
        ctl_json_set(event, "jobs", selection_json(e, is_open, offset_ms));
        ctl_json_set(event, "end_estimated", json_boolean(f->is_end_estimated));
    }
    if (e->usual_run_us > 0 && e->slow_run_us >= SLOW_FACTOR * e->usual_run_us) {
        ctl_json_set_number(event, "usual_run_us", e->usual_run_us);
        ctl_json_set_number(event, "slow_run_us", e->slow_run_us);
    }
    return event;
}

json_t *
dashboard_events_json(const struct dashboard_events *all, const char *tube, int64_t offset_ms)
{
    struct listed listed[sizeof(all->open) / sizeof(all->open[0]) + DASHBOARD_ENDED_MAX];
    size_t n = 0;
    for (size_t i = 0; i < all->n_open + all->n_ended; i++) {
        bool is_open = i < all->n_open;
        const struct dashboard_event *e = is_open ? &all->open[i] : &all->ended[i - all->n_open];
        if (tube[0] == '\0' || !dashboard_event_has_tube(e) || strcmp(e->name, tube) == 0) {
            listed[n++] = (struct listed){e, is_open};
        }
    }
    cb_sort(listed, n, sizeof(listed[0]), newest_first);
    json_t *events = json_array();
    for (size_t i = 0; i < n; i++) {
        json_array_append_new(events, event_json(&listed[i], offset_ms));
    }
    return json_pack("{s:I,s:I,s:o}", "since_ms", (json_int_t)all->since_ms + offset_ms, "dropped",
                     (json_int_t)all->dropped, "events", events);
}
