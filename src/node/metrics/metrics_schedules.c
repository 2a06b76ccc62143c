#include "node/metrics/metrics_schedules.h"

#include "common/metrics/metrics.h"
#include "node/jsm/jsm_schedule.h"

#define EVENTS "coolbeans_schedule_events_total"
#define BEHIND "coolbeans_schedule_behind"
#define FAILED "coolbeans_schedule_failed"

static struct metrics_label event_label(enum cb_schedule_event event)
{
    return (struct metrics_label){"event", cb_span_str(cb_schedule_event_names[event])};
}

static void write_failed(const struct jsm *m, struct cb_buf *out)
{
    metrics_gauge(out, FAILED,
                  "1 for an active schedule whose last ended job has failed for good.");
    for (uint32_t i = 0, n = 0; i < jsm_read_schedules(m)->n && n < METRICS_SCHEDULES_MAX; i++) {
        const struct jsm_schedule_view *s = jsm_read_schedule(m, i);
        if (jsm_schedule_failed_job(s) != 0) {
            metrics_sample(out, FAILED, &(struct metrics_label){"schedule", s->definition.name}, 1,
                           1);
            n++;
        }
    }
}

void metrics_schedules(const struct jsm *m, bool lacks_time, struct cb_buf *out)
{
    const struct jsm_schedules_view *all = jsm_read_schedules(m);
    metrics_gauge_of(out, "coolbeans_schedules", "Schedules, including paused ones.", all->n);
    metrics_gauge_of(out, "coolbeans_schedule_clocks_disagree",
                     "1 on a leader with schedules while no majority of the wall clocks agrees.",
                     lacks_time);
    metrics_counter(out, EVENTS, "Runs of all schedules, and due times without a prompt run.");
    for (enum cb_schedule_event event = 0; event < CB_SCHEDULE_EVENTS; event++) {
        const struct metrics_label label = event_label(event);
        metrics_sample(out, EVENTS, &label, 1, all->totals[event]);
    }
    metrics_gauge(out, BEHIND, "1 for an active schedule whose last due time had no prompt run.");
    for (uint32_t i = 0, n = 0; i < all->n && n < METRICS_SCHEDULES_MAX; i++) {
        const struct jsm_schedule_view *s = jsm_read_schedule(m, i);
        if (s->progress.last_event != CB_SCHEDULE_RUN && !s->definition.is_paused) {
            const struct metrics_label labels[] = {{"schedule", s->definition.name},
                                                   event_label(s->progress.last_event)};
            metrics_sample(out, BEHIND, labels, 2, 1);
            n++;
        }
    }
    write_failed(m, out);
}
