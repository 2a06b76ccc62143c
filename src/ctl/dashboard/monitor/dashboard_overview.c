#include "ctl/dashboard/monitor/dashboard_overview.h"

#include <inttypes.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_namespace.h"
#include "common/base/cb_step.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_installed.h"
#include "ctl/client/ctl_repair.h"
#include "ctl/dashboard/monitor/dashboard_probe.h"
#include "ctl/jobs/ctl_diagnosis.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_schedules.h"

#define TUBES_SHOWN 50
#define CONCERNS_SHOWN 12
#define SAMPLE_NS (30 * CB_NS_PER_S) /* limits the time between two samples */
#define PROBE_NS (2 * CB_NS_PER_S)
/* A reading is reused for this multiple of its duration, which limits the leader's work. */
#define REUSE_FACTOR 40
#define REUSE_MIN_NS (500 * CB_NS_PER_MS)
#define REUSE_MAX_NS (10 * CB_NS_PER_S)
#define EXPIRY_REUSE_MAX_NS (40 * CB_NS_PER_S)

static const char *const graphed_totals[] = {
    "failed",       "retrying",         "failures_per_hour", "runs_per_hour",
    "due",          "reserved",         "scheduled",         "oldest_due_ms",
    "runs_per_min", "finished_per_min", "failures_per_min",  NULL};

#define FINISHED_LOW "finished_low_per_min"

static const char *const time_keys[DASHBOARD_N_TIMES] = {"run_times", "wait_times"};

static uint64_t now_ns(void)
{
    return cb_clock_boottime_ns(cb_clock_system());
}

/* ---- reading the cluster ---- */

/* Only a follower itself reports its certificate. A frozen one delays this by a timeout, so the
 * result is then reused for longer. */
static void read_expiry(struct dashboard_overview *o)
{
    uint64_t began_ns = now_ns();
    if (began_ns < o->expiry_due_ns) {
        return;
    }
    struct ctl_status s;
    ctl_leader_ask_members(o->queue->leader, &s);
    o->expiry = s.expiry;
    o->expiry_due_ns = now_ns() + cb_clamp(REUSE_FACTOR * (now_ns() - began_ns), REUSE_MAX_NS,
                                           EXPIRY_REUSE_MAX_NS);
}

static json_t *cluster_of(struct dashboard_overview *o)
{
    const struct wire_status *s = ctl_leader_status(o->queue->leader);
    const char *proxy = o->queue->targets->proxy;
    if (s == NULL || !s->serving) {
        return json_null();
    }
    json_t *members = json_array();
    for (uint32_t i = 0; i < s->n_members; i++) {
        const struct wire_member *m = &s->members[i];
        json_t *member = json_pack("{s:b}", "leads", m->id == s->id);
        ctl_json_set(member, "name", ctl_json_text(m->name));
        ctl_json_set(member, "role", ctl_json_text(m->role));
        ctl_json_set(member, "trouble", ctl_json_text(m->trouble));
        json_array_append_new(members, member);
    }
    /* Only a certificate has the name that the operator chose. */
    const char *name = ctl_installed_cluster();
    if (ctl_expiry_has_certificate(s)) {
        read_expiry(o);
    }
    struct ctl_expiry expiry = o->expiry;
    ctl_expiry_add(&expiry, s);
    if (proxy[0] == '\0') {
        proxy = s->n_proxies > 0 ? s->proxies[0].address : NULL;
    }
    return json_pack(
        "{s:o,s:o,s:i,s:b,s:o,s:o,s:s?}", "expiry", ctl_json_text(cb_span_str(expiry.warning)),
        "members", members, "survives", (int)s->survives, "puts_refused", s->puts_refused,
        "problem", ctl_json_text(s->problem), "name",
        name != NULL ? json_string(name) : json_sprintf("cluster %08" PRIx64, s->cluster >> 32),
        "proxy", proxy);
}

/* Returns NULL if there is a leader. */
static json_t *outage_of(const struct ctl_leader *leader)
{
    struct ctl_status s;
    struct cb_buf advice = CB_BUF_NULL;
    ctl_leader_ask_members(leader, &s);
    if (ctl_status_leader(&s) != NULL) {
        return NULL;
    }
    json_t *members = json_array();
    for (const struct ctl_member *m = s.members; m < s.members + s.n; m++) {
        json_array_append_new(members, json_pack("{s:s,s:s,s:b}", "name",
                                                 m->name[0] != '\0' ? m->name : m->grpc, "role",
                                                 ctl_status_role(m), "alive", m->alive));
    }
    ctl_repair_describe_outage(&s, &advice);
    return json_pack("{s:o,s:o}", "members", members, "advice", ctl_json_take_text(&advice));
}

static json_t *times_json(const struct wire_tube_row *t, enum dashboard_time kind)
{
    const struct dashboard_percentiles p = dashboard_percentiles_of(t, kind);
    return json_pack("{s:I,s:I,s:I}", "window_ms", (json_int_t)t->activity.window_ms, "p50_ms",
                     (json_int_t)p.p50_ms, "p99_ms", (json_int_t)p.p99_ms);
}

/* The page counts a dead letter as failed and not as ready, and a retry not as delayed. */
static json_t *tube_json(const struct wire_tube_row *row)
{
    json_t *tube = ctl_json_tube(row);
    ctl_json_set_number(tube, "due", cb_excess(row->ready, row->dead_letters));
    ctl_json_set_number(tube, "scheduled", cb_excess(row->delayed, row->retrying));
    ctl_json_set_number(tube, "runs_per_min", row->flow.runs);
    ctl_json_set_number(tube, "finished_per_min", diagnosis_finished(row));
    ctl_json_set_number(tube, "failures_per_min", row->flow.failures);
    for (enum dashboard_time kind = 0; kind < DASHBOARD_N_TIMES; kind++) {
        ctl_json_set(tube, time_keys[kind], times_json(row, kind));
    }
    struct cb_buf text = CB_BUF_NULL;
    ctl_diagnosis_label(&text, row);
    ctl_json_set(tube, "label", ctl_json_take_text(&text));
    ctl_diagnosis_facts(&text, row);
    ctl_json_set(tube, "facts", ctl_json_take_text(&text));
    return tube;
}

/* Percentiles cannot be merged, so the cluster has those of its slowest tube. */
static json_t *slowest_times_json(const struct ctl_tubes *tubes, enum dashboard_time kind)
{
    static const struct wire_tube_row none = {0};
    const struct wire_tube_row *slowest = &none;
    for (const struct wire_tube_row *t = tubes->rows; t < tubes->rows + tubes->n; t++) {
        if (dashboard_percentiles_of(t, kind).p99_ms >
            dashboard_percentiles_of(slowest, kind).p99_ms) {
            slowest = t;
        }
    }
    json_t *times = times_json(slowest, kind);
    ctl_json_set(times, "tube", ctl_json_any_text(slowest->name));
    return times;
}

static json_t *total_json(const struct ctl_tubes *tubes)
{
    struct wire_tube_row sums = ctl_tubes_total(tubes);
    uint64_t oldest_ms = 0;
    for (size_t i = 0; i < tubes->n; i++) {
        const struct wire_tube_row *t = &tubes->rows[i];
        oldest_ms = cb_max(oldest_ms, t->ready > t->dead_letters ? t->oldest_ready_ms : 0);
        sums.flow.runs += t->flow.runs;
        sums.flow.failures += t->flow.failures;
        sums.progress.postponed += t->progress.postponed;
    }
    json_t *total = tube_json(&sums);
    ctl_json_set_number(total, "failed", ctl_tube_failed(&sums) + sums.failed_outside);
    ctl_json_set_number(total, "oldest_due_ms", oldest_ms);
    ctl_json_set_number(total, "runs_per_hour", sums.activity.runs);
    ctl_json_set_number(total, "failures_per_hour", sums.activity.failures);
    for (enum dashboard_time kind = 0; kind < DASHBOARD_N_TIMES; kind++) {
        ctl_json_set(total, time_keys[kind], slowest_times_json(tubes, kind));
    }
    return total;
}

static struct dashboard_schedules count_schedules(const struct ctl_schedules *all,
                                                  bool (*matches)(const struct ctl_schedule *s))
{
    const struct ctl_schedule *first = NULL;
    struct dashboard_schedules found = {.n = ctl_schedules_count(all, matches, &first)};
    if (first != NULL) {
        (void)snprintf(found.first, sizeof(found.first), "%.*s", CTL_TEXT(first->definition.name));
    }
    return found;
}

/* Schedules come with their bodies, so they are read less often than the tubes. */
static void read_schedules(struct dashboard_overview *o)
{
    if (now_ns() < o->schedules_due_ns) {
        return;
    }
    struct ctl_schedules all = {0};
    if (!ctl_schedules_read(o->queue->leader, "", 0, &all)) {
        ctl_schedules_fini(&all);
    }
    o->blocked_schedules = count_schedules(&all, ctl_schedule_is_blocked);
    o->failed_schedules = count_schedules(&all, ctl_schedule_has_failed);
    o->schedules_due_ns = now_ns() + REUSE_MAX_NS;
    cb_buf_clear(o->queue->error);
    ctl_schedules_fini(&all);
}

const struct ctl_schedules *dashboard_overview_schedules(struct dashboard_overview *o)
{
    uint64_t began_ns = now_ns();
    if (began_ns >= o->schedules_valid_until_ns) {
        if (!ctl_schedules_read(o->queue->leader, "", 0, &o->schedules)) {
            return NULL;
        }
        o->schedules_valid_until_ns =
            now_ns() + cb_min(REUSE_FACTOR * (now_ns() - began_ns), REUSE_MAX_NS);
    }
    return &o->schedules;
}

static bool read_cluster(struct dashboard_overview *o)
{
    if (!ctl_queue_tubes(o->queue, NULL, &o->tubes)) {
        return false;
    }
    o->listed_ns = now_ns();
    json_decref(o->cluster);
    json_decref(o->total);
    o->cluster = cluster_of(o);
    o->total = total_json(&o->tubes);
    read_schedules(o);
    return true;
}

static void record(struct dashboard_overview *o)
{
    dashboard_history_begin(&o->of_totals, o->read_ns / CB_NS_PER_S);
    dashboard_history_begin(&o->of_tubes, o->read_ns / CB_NS_PER_S);
    dashboard_history_begin(&o->of_finished, o->read_ns / CB_NS_PER_S);
    dashboard_history_begin(&o->of_finished_lows, o->read_ns / CB_NS_PER_S);
    dashboard_history_begin(&o->of_failures, o->read_ns / CB_NS_PER_S);
    for (const char *const *key = graphed_totals; *key != NULL; key++) {
        json_int_t value = json_integer_value(json_object_get(o->total, *key));
        dashboard_history_add(&o->of_totals, cb_span_str(*key), (uint64_t)value);
    }
    json_int_t finished = json_integer_value(json_object_get(o->total, "finished_per_min"));
    dashboard_history_add_low(&o->of_totals, cb_span_str(FINISHED_LOW), (uint64_t)finished);
    for (size_t i = 0; i < o->tubes.n; i++) {
        const struct wire_tube_row *t = &o->tubes.rows[i];
        dashboard_history_add_low(&o->of_finished_lows, t->name, diagnosis_finished(t));
        dashboard_history_add(&o->of_tubes, t->name, t->ready);
        dashboard_history_add(&o->of_finished, t->name, diagnosis_finished(t));
        dashboard_history_add(&o->of_failures, t->name, t->flow.failures);
    }
    dashboard_times_sample(&o->times, (int64_t)(o->read_ns / CB_NS_PER_S), o->tubes.rows,
                           o->tubes.n);
    dashboard_events_sample(&o->events, (int64_t)(o->listed_ns / CB_NS_PER_MS), o->tubes.rows,
                            o->tubes.n);
}

/* A failure is reused too. Otherwise each waiting page would add a timeout to the others' wait. */
static void refresh(struct dashboard_overview *o)
{
    ctl_installed_renew();
    uint64_t began_ns = now_ns();
    uint64_t took_before_ns = o->took_ns;
    bool ok = read_cluster(o);
    cb_buf_fini(&o->error);
    o->error = ok ? o->error : cb_buf_take(o->queue->error);
    json_decref(o->outage);
    o->outage = ok ? NULL : outage_of(o->queue->leader);
    o->read_ns = now_ns();
    o->took_ns = ok ? o->read_ns - began_ns : 0;
    /* One slow reading is a failover; two are a large cluster. */
    uint64_t reuse_ns = REUSE_FACTOR * cb_min(o->took_ns, took_before_ns);
    o->valid_until_ns = o->read_ns + cb_clamp(reuse_ns, REUSE_MIN_NS, REUSE_MAX_NS);
    if (ok && o->is_shared) {
        record(o);
    }
}

static void probe(struct dashboard_overview *o)
{
    if (dashboard_probe_leader(&o->events, o->queue->leader, cb_buf_span(&o->error))) {
        refresh(o);
        (void)dashboard_probe_leader(&o->events, o->queue->leader, cb_buf_span(&o->error));
    }
    o->probe_due_ns = now_ns() + PROBE_NS;
}

uint64_t dashboard_overview_tick(struct dashboard_overview *o)
{
    if (!o->is_shared) {
        return SAMPLE_NS;
    }
    if (o->read_ns == 0 || now_ns() >= o->read_ns + SAMPLE_NS) {
        refresh(o);
    }
    if (now_ns() >= o->probe_due_ns) {
        probe(o);
    }
    return cb_excess(cb_min(o->read_ns + SAMPLE_NS, o->probe_due_ns), now_ns());
}

/* ---- one page's part ---- */

static void set_times(json_t *history, const struct dashboard_overview *o, struct cb_span tube)
{
    for (enum dashboard_time kind = 0; kind < DASHBOARD_N_TIMES; kind++) {
        ctl_json_set(history, time_keys[kind], dashboard_times_json(&o->times, tube, kind));
    }
}

static json_t *
history_json(const struct dashboard_overview *o, const struct wire_tube_row *const *shown, size_t n)
{
    json_t *totals = json_object();
    json_t *tubes = json_object();
    for (const char *const *key = graphed_totals; *key != NULL; key++) {
        ctl_json_set(totals, *key, dashboard_history_json(&o->of_totals, cb_span_str(*key)));
    }
    ctl_json_set(totals, FINISHED_LOW,
                 dashboard_history_json(&o->of_totals, cb_span_str(FINISHED_LOW)));
    set_times(totals, o, cb_span_str(""));
    for (size_t i = 0; i < n; i++) {
        struct cb_span name = shown[i]->name;
        json_object_setn_new(tubes, (const char *)name.ptr, name.len,
                             dashboard_history_json(&o->of_tubes, name));
    }
    return json_pack("{s:i,s:I,s:o,s:o}", "step_ms", DASHBOARD_HISTORY_STEP_S * 1000, "since_ms",
                     (json_int_t)o->events.since_ms, "total", totals, "tubes", tubes);
}

static json_t *tube_history_json(const struct dashboard_overview *o, struct cb_span tube)
{
    json_t *history =
        json_pack("{s:o,s:o}", "finished_per_min", dashboard_history_json(&o->of_finished, tube),
                  "failures_per_min", dashboard_history_json(&o->of_failures, tube));
    ctl_json_set(history, FINISHED_LOW, dashboard_history_json(&o->of_finished_lows, tube));
    set_times(history, o, tube);
    return history;
}

/* Workers use the tube for error texts, but no job stays in it. */
static bool is_listed(const struct wire_tube_row *t, const void *filter)
{
    return memmem(t->name.ptr, t->name.len, filter, strlen(filter)) != NULL &&
           (ctl_tube_jobs(t) > 0 ||
            !cb_span_eq(cb_namespace_strip(cb_namespace_of(t->name), t->name),
                        cb_span_str(CB_ERRORS_TUBE)));
}

static bool is_of_concern(const struct wire_tube_row *t, CB_UNUSED const void *unused)
{
    return diagnose(t).concern != CONCERN_NORMAL;
}

static size_t count_troubles(const struct ctl_tubes *tubes)
{
    size_t n = 0;
    for (size_t i = 0; i < tubes->n; i++) {
        n += diagnose(&tubes->rows[i]).concern == CONCERN_TROUBLE;
    }
    return n;
}

static json_t *rows_json(const struct wire_tube_row *const *rows, size_t n)
{
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++) {
        json_array_append_new(list, tube_json(rows[i]));
    }
    return list;
}

static void set_schedules(json_t *answer, const char *key, const struct dashboard_schedules *s)
{
    if (s->n > 0) {
        ctl_json_set(answer, key,
                     json_pack("{s:s,s:I}", "first", s->first, "count", (json_int_t)s->n));
    }
}

static bool has_paused_group(const struct wire_tube_row *t, CB_UNUSED const void *unused)
{
    return t->groups.paused > 0;
}

static void set_paused_groups(json_t *answer, const struct ctl_tubes *tubes)
{
    const struct wire_tube_row *first = NULL;
    size_t n = ctl_tubes_first(tubes, CTL_BY_NAME, has_paused_group, NULL, &first, 1);
    if (n > 0) {
        ctl_json_set(answer, "tubes_with_paused_groups",
                     json_pack("{s:o,s:I}", "first", ctl_json_any_text(first->name), "count",
                               (json_int_t)n));
    }
}

static void set_tubes(json_t *answer,
                      const struct dashboard_overview *o,
                      const struct dashboard_overview_query *query)
{
    size_t from = cb_min(query->from, o->tubes.n);
    const struct wire_tube_row **rows = cb_calloc(from + TUBES_SHOWN, sizeof(void *));
    size_t matches = ctl_tubes_first(
        &o->tubes, query->order == CTL_BY_FAILED ? CTL_BY_FAILED_ANYWHERE : query->order, is_listed,
        query->filter, rows, from + TUBES_SHOWN);
    size_t n = cb_min(cb_excess(matches, from), TUBES_SHOWN);
    ctl_json_set(answer, "tubes", rows_json(rows + from, n));
    ctl_json_set_number(answer, "matches", matches);
    ctl_json_set_number(answer, "next", from + n < matches ? from + n : 0);
    if (query->wants_history && o->is_shared) {
        ctl_json_set(answer, "history", history_json(o, rows + from, n));
    }
    cb_free(rows);
}

json_t *dashboard_overview_json(struct dashboard_overview *o,
                                const struct dashboard_overview_query *query)
{
    if (!o->is_shared || now_ns() >= o->valid_until_ns) {
        refresh(o);
    }
    if (cb_buf_len(&o->error) > 0) {
        cb_buf_append(o->queue->error, cb_buf_span(&o->error).ptr, cb_buf_len(&o->error));
        return NULL;
    }
    const struct wire_tube_row *chosen = ctl_tubes_find(&o->tubes, cb_span_str(query->tube));
    const struct wire_tube_row *rows[CONCERNS_SHOWN];
    json_t *answer = json_pack("{s:O,s:O}", "total", o->total, "cluster", o->cluster);
    ctl_json_set(answer, "chosen", chosen != NULL ? tube_json(chosen) : json_null());
    ctl_json_set_number(answer, "read_ms", o->read_ns / CB_NS_PER_MS);
    ctl_json_set(answer, "wall_offset_ms", json_integer(dashboard_wall_offset_ms()));
    ctl_json_set(answer, "now_ms", json_integer(dashboard_now_ms() + dashboard_wall_offset_ms()));
    set_paused_groups(answer, &o->tubes);
    set_schedules(answer, "blocked_schedules", &o->blocked_schedules);
    set_schedules(answer, "failed_schedules", &o->failed_schedules);
    size_t n =
        ctl_tubes_first(&o->tubes, CTL_BY_CONCERN, is_of_concern, NULL, rows, CONCERNS_SHOWN);
    ctl_json_set(answer, "concerns", rows_json(rows, cb_min(n, CONCERNS_SHOWN)));
    ctl_json_set_number(answer, "more_concerns", cb_excess(n, CONCERNS_SHOWN));
    size_t troubles = n > CONCERNS_SHOWN ? count_troubles(&o->tubes) : 0;
    ctl_json_set_number(answer, "more_troubles", cb_excess(troubles, CONCERNS_SHOWN));
    set_tubes(answer, o, query);
    if (chosen != NULL && o->is_shared) {
        ctl_json_set(answer, "chosen_history", tube_history_json(o, chosen->name));
    }
    return answer;
}
