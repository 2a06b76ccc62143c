#include "node/metrics/metrics_jobs.h"

#include <string.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/metrics/metrics.h"
#include "node/jsm/jsm.h"
#include "node/jsm/jsm_activity.h"
#include "node/jsm/jsm_group.h"
#include "node/metrics/metrics_limits.h"
#include "node/metrics/metrics_policies.h"
#include "node/metrics/metrics_tubes.h"

static const char *const state_names[METRICS_STATES] = {"ready", "reserved", "delayed", "buried"};

static void states_of(const struct jsm_tube_view *v, uint64_t out[static METRICS_STATES])
{
    const uint64_t jobs[METRICS_STATES] = {v->ready, v->reserved, v->delayed, v->buried};
    memcpy(out, jobs, sizeof(jobs));
}

static void add_watchers(struct metrics_tubes *t, const struct metrics_unlogged *unlogged)
{
    struct cb_span names[METRICS_NAMED_MAX];
    uint64_t watching[METRICS_NAMED_MAX];
    for (size_t i = 0; i < t->n; i++) {
        names[i] = t->named[i].view.name;
        watching[i] = t->named[i].view.watching;
    }
    unlogged->add_watchers(unlogged->data, names, watching, t->n);
    for (size_t i = 0; i < t->n; i++) {
        t->named[i].view.watching = watching[i];
    }
}

/* ---- text ---- */

static void write_states(struct cb_buf *out,
                         const char *name,
                         const struct cb_span *tube,
                         const uint64_t jobs[static METRICS_STATES])
{
    for (size_t i = 0; i < METRICS_STATES; i++) {
        struct metrics_label labels[2] = {{"state", cb_span_str(state_names[i])}};
        if (tube != NULL) {
            labels[1] = (struct metrics_label){"tube", *tube};
        }
        metrics_sample(out, name, labels, tube != NULL ? 2 : 1, jobs[i]);
    }
}

#define AT(member) offsetof(struct metrics_tube, member)

/* Writes a metric with a sample for each named tube, of the uint64_t at `offset`. */
static void write_column(struct cb_buf *out,
                         const struct metrics_tubes *t,
                         void (*begin)(struct cb_buf *out, const char *name, const char *help),
                         const char *name,
                         const char *help,
                         size_t offset)
{
    begin(out, name, help);
    for (size_t i = 0; i < t->n; i++) {
        const struct metrics_label tube = {"tube", t->named[i].view.name};
        uint64_t value;
        memcpy(&value, (const char *)&t->named[i] + offset, sizeof(value));
        metrics_sample(out, name, &tube, 1, value);
    }
}

static void write_tubes(struct cb_buf *out, const struct metrics_tubes *t)
{
    metrics_gauge(out, "coolbeans_tube_jobs",
                  "Jobs in a tube by state, for the tubes that have series.");
    for (size_t i = 0; i < t->n; i++) {
        uint64_t jobs[METRICS_STATES];
        states_of(&t->named[i].view, jobs);
        write_states(out, "coolbeans_tube_jobs", &t->named[i].view.name, jobs);
    }
    write_column(out, t, metrics_counter, "coolbeans_tube_puts_total", "Jobs put into a tube.",
                 AT(view.total_jobs));
    write_column(out, t, metrics_counter, "coolbeans_tube_deletes_total",
                 "Jobs deleted from a tube.", AT(view.cmd_delete));
    write_column(out, t, metrics_gauge, "coolbeans_tube_watching", "Clients that watch a tube.",
                 AT(view.watching));
    write_column(out, t, metrics_gauge, "coolbeans_tube_waiting",
                 "Clients that wait for a job from a tube.", AT(view.waiting));
    write_column(out, t, metrics_gauge, "coolbeans_tube_paused", "1 while a tube is paused.",
                 AT(paused));
    write_column(out, t, metrics_gauge, "coolbeans_tube_reservable_jobs",
                 "Ready jobs that more workers could reserve now, given the pauses, limits, order "
                 "and batches of a tube and its groups.",
                 AT(reservable));
    metrics_gauge(out, "coolbeans_other_tubes_jobs",
                  "Jobs by state in the tubes that have no series of their own.");
    write_states(out, "coolbeans_other_tubes_jobs", NULL, t->others.jobs);
    metrics_gauge_of(out, "coolbeans_other_tubes", "Tubes that have no series of their own.",
                     t->others.count);
}

static void write_ages(struct cb_buf *out, const struct metrics_tubes *t)
{
    const char *name = "coolbeans_tube_oldest_ready_job_age_seconds";
    metrics_gauge(out, name,
                  "Age of a tube's oldest ready job, without its delay; 0 if it has none.");
    for (size_t i = 0; i < t->n; i++) {
        const struct metrics_label tube = {"tube", t->named[i].view.name};
        metrics_sample_ns(out, name, &tube, 1, t->named[i].age_ns);
    }
    metrics_gauge_ns_of(out, "coolbeans_other_tubes_oldest_ready_job_age_seconds",
                        "Age of the oldest ready job in the tubes that have no series of their "
                        "own, except dead letters, throttled tubes and those with max-wait.",
                        t->others.age_ns);
}

static void write_waits(struct cb_buf *out, const struct metrics_tubes *t)
{
    const char *name = "coolbeans_tube_longest_wait_seconds";
    metrics_gauge(out, name,
                  "The longest that a ready job has waited since it last became ready, apart from "
                  "dead letters and closed groups.");
    for (const struct metrics_tube *v = t->named; v < t->named + t->n; v++) {
        metrics_sample_ns(out, name, &(struct metrics_label){"tube", v->view.name}, 1, v->wait_ns);
    }
    metrics_gauge_ns_of(out, "coolbeans_other_tubes_longest_wait_seconds",
                        "The longest wait in the tubes that have no series of their own, except "
                        "throttled tubes and those with max-wait.",
                        t->others.wait_ns);
    name = "coolbeans_tube_max_wait_seconds";
    metrics_gauge(out, name, "The max-wait of a tube's policy; absent if it has none.");
    for (const struct metrics_tube *v = t->named; v < t->named + t->n; v++) {
        const struct cb_policy_value *limit = cb_policy_get(v->view.policy, CB_POLICY_MAX_WAIT);
        if (limit != NULL) {
            metrics_sample(out, name, &(struct metrics_label){"tube", v->view.name}, 1, limit->n);
        }
    }
}

static bool has_group_key(const struct metrics_tube *t)
{
    return cb_policy_get(t->view.policy, CB_POLICY_GROUP) != NULL;
}

/* Names of groups are no labels, because producers choose them and their number has no limit. */
static void write_groups(struct cb_buf *out, const struct metrics_tubes *t)
{
    static const struct {
        const char *name, *help;
        bool is_time;
    } gauges[] = {
        {"coolbeans_tube_groups", "Groups that have jobs in a tube.", false},
        {"coolbeans_tube_groups_blocked",
         "Groups whose jobs wait behind one that is reserved, buried or being retried.", false},
        {"coolbeans_tube_group_blocked_seconds",
         "The longest time that a group of a tube has been blocked; 0 if none is.", true},
    };
    for (size_t k = 0; k < sizeof(gauges) / sizeof(gauges[0]); k++) {
        metrics_gauge(out, gauges[k].name, gauges[k].help);
        for (size_t i = 0; i < t->n; i++) {
            const struct jsm_groups_view *g = &t->named[i].groups;
            const uint64_t values[] = {g->groups, g->blocked, g->blocked_ns};
            const struct metrics_label tube = {"tube", t->named[i].view.name};
            if (has_group_key(&t->named[i])) {
                (gauges[k].is_time ? metrics_sample_ns : metrics_sample)(out, gauges[k].name, &tube,
                                                                         1, values[k]);
            }
        }
    }
    metrics_gauge_ns_of(out, "coolbeans_other_tubes_group_blocked_seconds",
                        "The longest time that a group has been blocked in the tubes that have no "
                        "series of their own.",
                        t->others.blocked_ns);
}

static void write_throttles(struct cb_buf *out, const struct metrics_tubes *t)
{
    static const enum cb_policy_key keys[CB_THROTTLE_END] = {
        [CB_THROTTLE_CONCURRENCY] = CB_POLICY_CONCURRENCY,
        [CB_THROTTLE_RATE] = CB_POLICY_RATE,
        [CB_THROTTLE_EXPIRING] = CB_POLICY_EXPIRE,
    };
    const char *name = "coolbeans_tube_throttled";
    metrics_gauge(out, name, "1 while this key of a tube's policy holds its jobs back.");
    for (size_t i = 0; i < t->n; i++) {
        const struct jsm_tube_view *v = &t->named[i].view;
        for (unsigned reason = CB_THROTTLE_NONE + 1; reason < CB_THROTTLE_END; reason++) {
            const struct metrics_label labels[] = {
                {"tube", v->name}, {"reason", cb_span_str(cb_throttle_names[reason])}};
            if (cb_policy_get(v->policy, keys[reason]) != NULL) {
                metrics_sample(out, name, labels, 2, v->throttle == reason);
            }
        }
        if (has_group_key(&t->named[i])) {
            const struct metrics_label labels[] = {{"tube", v->name},
                                                   {"reason", cb_span_str("group")}};
            metrics_sample(out, name, labels, 2, t->named[i].groups.is_throttled);
        }
    }
}

/* A histogram for each tube would take seven times as many series. */
static void write_percentiles(const struct metrics_tubes *t,
                              enum jsm_duration kind,
                              const char *name,
                              const char *help,
                              struct cb_buf *out)
{
    static const char *const percents[JSM_PERCENTILE_END] = {"50", "95", "99"};
    metrics_gauge(out, name, help);
    for (size_t i = 0; i < t->n; i++) {
        const uint64_t *ns = t->named[i].activity.percentiles_ns[kind];
        for (size_t p = 0; p < JSM_PERCENTILE_END && ns[p] != 0; p++) {
            const struct metrics_label labels[] = {{"tube", t->named[i].view.name},
                                                   {"percentile", cb_span_str(percents[p])}};
            metrics_sample_ns(out, name, labels, 2, ns[p]);
        }
    }
}

static void write_failures(struct cb_buf *out, const struct metrics_tubes *t, const struct jsm *m)
{
    metrics_gauge_of(out, "coolbeans_jobs_failed", "Buried jobs and dead letters.", t->failed);
    metrics_gauge_of(out, "coolbeans_jobs_retrying",
                     "Jobs that are delayed after a failed attempt.", t->retrying);
    metrics_counter_of(out, "coolbeans_failed_attempts_total",
                       "Failed attempts, with or without a policy.", jsm_read_failure_count(m));
    write_column(out, t, metrics_gauge, "coolbeans_tube_jobs_failed",
                 "A tube's buried jobs and dead letters.", AT(failed));
    write_column(out, t, metrics_gauge, "coolbeans_tube_own_jobs_failed",
                 "A tube's buried jobs, and the dead letters that came from it.", AT(own_failed));
    metrics_gauge_of(out, "coolbeans_other_tubes_own_jobs_failed",
                     "Buried jobs and dead letters of the tubes that have no series of their own.",
                     t->others.own_failed);
    write_column(out, t, metrics_gauge, "coolbeans_tube_jobs_retrying",
                 "A tube's jobs that are delayed after a failed attempt.", AT(view.retrying));
    write_column(out, t, metrics_counter, "coolbeans_tube_runs_total",
                 "Finished reservations of a tube's jobs.", AT(activity.total_runs));
    write_column(out, t, metrics_counter, "coolbeans_tube_failed_attempts_total",
                 "Failed attempts of a tube's jobs.", AT(activity.total_failures));
    write_percentiles(t, JSM_WAITED, "coolbeans_tube_wait_seconds",
                      "Time until a job's first reservation, in the last 5 to 10 minutes.", out);
    write_percentiles(t, JSM_RAN, "coolbeans_tube_run_seconds",
                      "Duration of a reservation, in the last 5 to 10 minutes.", out);
}

static void write_troubles(struct cb_buf *out, const struct metrics_tubes *t)
{
    const char *name = "coolbeans_tube_trouble";
    metrics_gauge(out, name, "1 for each symptom of a tube that is in trouble; otherwise absent.");
    for (const struct metrics_tube *v = t->named; v < t->named + t->n; v++) {
        for (enum symptom s = SYMPTOM_NONE + 1; s < SYMPTOM_END; s++) {
            if (diagnosis_has(&v->diagnosis, s)) {
                const struct metrics_label labels[] = {{"tube", v->view.name},
                                                       {"symptom", cb_span_str(symptom_names[s])}};
                metrics_sample(out, name, labels, 2, 1);
            }
        }
    }
    name = "coolbeans_tube_stuck";
    metrics_gauge(out, name,
                  "1 while 'coolbeans doctor --tubes' warns of a tube; otherwise absent.");
    for (const struct metrics_tube *v = t->named; v < t->named + t->n; v++) {
        if (v->diagnosis.alarm != ALARM_NONE) {
            metrics_sample(out, name, &(struct metrics_label){"tube", v->view.name}, 1, 1);
        }
    }
    metrics_gauge_of(out, "coolbeans_other_tubes_in_trouble",
                     "Tubes in trouble that have no series of their own.", t->others.in_trouble);
    metrics_gauge_of(out, "coolbeans_other_tubes_stuck",
                     "Of these, the tubes of which 'coolbeans doctor --tubes' warns.",
                     t->others.stuck);
}

static void write_warnings(struct cb_buf *out, const struct metrics_tubes *t)
{
    const char *name = "coolbeans_tube_warning";
    metrics_gauge(out, name,
                  "1 for each reason for which 'coolbeans doctor --tubes' warns of a tube; "
                  "otherwise absent.");
    for (const struct metrics_tube *v = t->named; v < t->named + t->n; v++) {
        for (enum alarm a = ALARM_NONE + 1; a < ALARM_END; a++) {
            if ((v->diagnosis.alarms >> a & 1) != 0) {
                const struct metrics_label labels[] = {{"tube", v->view.name},
                                                       {"reason", cb_span_str(alarm_names[a])}};
                metrics_sample(out, name, labels, 2, 1);
            }
        }
    }
    name = "coolbeans_other_tubes_warnings";
    metrics_gauge(out, name, "Tubes with such a warning that have no series of their own.");
    for (enum alarm a = ALARM_NONE + 1; a < ALARM_END; a++) {
        const struct metrics_label reason = {"reason", cb_span_str(alarm_names[a])};
        metrics_sample(out, name, &reason, 1, t->others.alarms[a]);
    }
}

static void write_commands(struct cb_buf *out, const struct jsm_view *v)
{
    static const char *const keys[] = {
#define X(symbol, key) key,
#include "common/base/cb_counter.def"
#undef X
    };
    metrics_counter(out, "coolbeans_commands_total", "Client commands.");
    for (size_t i = 0; i < JSM_COUNTER_COUNT; i++) {
        const struct metrics_label command = {"command", cb_span_str(keys[i] + strlen("cmd-"))};
        metrics_sample(out, "coolbeans_commands_total", &command, 1, v->counters[i]);
    }
}

static void write_clients(struct cb_buf *out, const struct jsm_view *v)
{
    metrics_gauge_of(out, "coolbeans_clients", "Clients that have sent a command.", v->connections);
    metrics_gauge_of(out, "coolbeans_clients_producers", "Clients that have put a job.",
                     v->producers);
    metrics_gauge_of(out, "coolbeans_clients_workers", "Clients that have sent a reserve.",
                     v->workers);
    metrics_gauge_of(out, "coolbeans_clients_waiting", "Clients that are waiting in a reserve.",
                     v->waiting);
}

static void write_times(struct cb_buf *out, const struct jsm_times *times)
{
    metrics_histogram_of(out, "coolbeans_job_wait_seconds",
                         "Time from a put, or the end of its delay, to the first reservation.",
                         METRICS_LIFETIME, &times->wait);
    metrics_histogram_of(out, "coolbeans_job_run_seconds", "Duration of a reservation.",
                         METRICS_LIFETIME, &times->run);
}

static uint64_t count_sessions(const struct jsm *m)
{
    uint64_t n = 0;
    for (struct jsm_session *s = jsm_session_next(m, NULL); s != NULL; s = jsm_session_next(m, s)) {
        n++;
    }
    return n;
}

void metrics_jobs(const struct jsm *m,
                  uint64_t now_ns,
                  const struct metrics_unlogged *unlogged,
                  struct cb_buf *out)
{
    struct jsm_view v;
    jsm_read_stats(m, &v);
    const uint64_t jobs[METRICS_STATES] = {v.ready, v.reserved, v.delayed, v.buried};
    metrics_gauge(out, "coolbeans_jobs", "Jobs by state.");
    write_states(out, "coolbeans_jobs", NULL, jobs);
    metrics_gauge_of(out, "coolbeans_jobs_urgent", "Ready jobs with a priority below 1024.",
                     v.urgent);
    metrics_counter_of(out, "coolbeans_puts_total", "Jobs put.", v.total_jobs);
    metrics_counter_of(out, "coolbeans_job_timeouts_total", "Reservations whose TTR expired.",
                       v.job_timeouts);
    metrics_gauge_of(out, "coolbeans_tubes", "Tubes.", v.tubes);
    metrics_gauge_of(out, "coolbeans_body_bytes", "Total size of all job bodies.",
                     jsm_body_bytes(m));
    metrics_gauge_of(out, "coolbeans_sessions", "Proxies that have a session.", count_sessions(m));
    write_times(out, jsm_read_times(m));
    write_commands(out, &v);
    struct metrics_tubes *t = metrics_tubes_create(m, cb_excess(now_ns, jsm_stamp_ns(m)));
    if (unlogged != NULL) {
        v.workers += unlogged->workers;
        add_watchers(t, unlogged);
    }
    write_clients(out, &v);
    write_tubes(out, t);
    write_ages(out, t);
    write_waits(out, t);
    write_throttles(out, t);
    write_groups(out, t);
    write_failures(out, t, m);
    write_troubles(out, t);
    write_warnings(out, t);
    cb_free(t);
    metrics_policies(m, out);
    metrics_limits(m, out);
}
