/* An operator with schedules, in the seeds that have policies. Two schedules keep their times and
 * are checked against simulated time (P28). The others change at random. */
#include <inttypes.h>

#include "model/lockstep_schedule.h"
#include "node/jsm/jsm_schedule.h"
#include "node/scheduler/scheduler.h"
#include "sim/sim_client_internal.h"
#include "sim/sim_faults_internal.h"

#define STEADY cb_span_str("steady")
/* It exists from feature level 7 on. Its limit is just too short for a run that counts as late. */
#define TIMELY cb_span_str("timely")
#define TIMELY_PERIOD_S 20
#define TIMELY_MAX_LATE_S (SCHEDULER_LATE_S - 1)
#define BODY_SIZE 100

static int64_t period_s(const struct sim *s)
{
    return (int64_t[]){1, 1, 2, 15, 60}[s->options.seed % 5];
}

static int64_t true_s(const struct sim *s)
{
    return (int64_t)((SIM_WALL_START_NS + sim_now(s)) / CB_NS_PER_S);
}

/* Returns how far a right clock can have drifted. */
static int64_t drift_s(const struct sim *s)
{
    return sim_has(s, SIM_FAULT_CLOCK) ? 2 + (int64_t)(sim_now(s) / CB_NS_PER_S / 30) : 0;
}

static uint32_t wrong_clocks(const struct sim *s)
{
    uint32_t n = 0;
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        const struct sim_node *node = &s->nodes[id];
        n += (uint64_t)node->wall_offset_ns + node->fake->process.clock_offset_ns !=
             SIM_WALL_START_NS;
    }
    return n;
}

static void check(struct sim *s, const struct model_schedule *steady, int64_t every_s)
{
    const uint64_t *counts = steady->progress.counts;
    int64_t last_s = steady->start_s;
    for (uint32_t i = 0; i < steady->n_runs; last_s = steady->runs[i++].due_s) {
        int64_t due_s = steady->runs[i].due_s;
        if (due_s <= last_s || due_s % every_s != 0 || due_s > true_s(s) + drift_s(s)) {
            sim_fail(s, "P28", "the run for %" PRId64 " follows that for %" PRId64 ", at %" PRId64,
                     due_s, last_s, true_s(s));
        }
    }
    int64_t n_due = steady->progress.cursor_s / every_s - steady->start_s / every_s;
    uint64_t n_known = steady->n_runs + counts[CB_SCHEDULE_SKIPPED] + counts[CB_SCHEDULE_MISSED];
    if ((uint64_t)n_due != n_known) {
        sim_fail(s, "P28", "%" PRId64 " runs were due, but %" PRIu64 " were made or counted", n_due,
                 n_known);
    }
    s->counters.p28_checks++;
    s->counters.p28_with_wrong_clock += wrong_clocks(s) > 0;
}

static void check_lateness(struct sim *s, const struct model_schedule *timely)
{
    if (timely->progress.counts[CB_SCHEDULE_LATE] > 0) {
        sim_fail(s, "P28", "a job was put later than its schedule's --max-late allows");
    }
    s->counters.schedule_too_late += timely->progress.last_event == CB_SCHEDULE_MISSED;
}

/* The runs of one entry were planned together. */
static void
check_order(struct sim *s, const struct model_schedule *a, const struct model_schedule *b)
{
    for (const struct model_run *x = a->runs; x != NULL && x < a->runs + a->n_runs; x++) {
        for (const struct model_run *y = b->runs; y != NULL && y < b->runs + b->n_runs; y++) {
            if (x->put_ns != y->put_ns || x->due_s == y->due_s) {
                continue;
            }
            if ((x->due_s < y->due_s) != (x->order < y->order)) {
                sim_fail(s, "P28", "the runs for %" PRId64 " and %" PRId64 " were put out of order",
                         x->due_s, y->due_s);
            }
            s->counters.schedule_orders++;
        }
    }
}

static void put_changes(struct sim *s, struct cb_buf *out)
{
    uint16_t tube = (uint16_t)sim_between(s, 0, 3);
    (void)sc_tube_number(s->shared, tube); /* clients may meet it, and the drain visits it */
    struct cb_buf body = CB_BUF_NULL;
    sc_body_append(&body, (uint64_t[]){4, tube}, BODY_SIZE);
    bool is_cron = period_s(s) == 60;
    const struct cb_schedule steady = {.name = STEADY,
                                       .tube = cb_span_str(sc_tube_name(s->shared, tube)),
                                       .every_s = is_cron ? 0 : (uint32_t)period_s(s),
                                       .cron = cb_span_str(is_cron ? "* * * * *" : ""),
                                       .ttr = 5,
                                       .skips_overlap = sim_one_in(s, 3),
                                       .body = cb_buf_span(&body)};
    lockstep_schedules(&s->rng, steady.tube, steady.body, out);
    cb_schedule_put(out, &steady);
    cb_schedule_put(out, &(struct cb_schedule){.name = TIMELY,
                                               .tube = steady.tube,
                                               .every_s = TIMELY_PERIOD_S,
                                               .ttr = 5,
                                               .max_late_s = TIMELY_MAX_LATE_S,
                                               .body = steady.body});
    cb_buf_fini(&body);
}

/* A run cannot end while it has schedules, so one that stays behind fails P17. */
static void put_removal(struct sim *s, const struct model *m, struct cb_buf *out)
{
    const struct model_schedule *steady = model_schedule(m, STEADY);
    bool is_behind = steady != NULL && wrong_clocks(s) == 0 &&
                     steady->progress.cursor_s < true_s(s) - period_s(s) - drift_s(s) - 1;
    const struct jsm *machine = core_machine(sim_leader(s)->core);
    const struct jsm_schedules_view *all = jsm_read_schedules(machine);
    for (uint32_t i = 0; !is_behind && i < all->n; i++) {
        cb_schedule_put(
            out, &(struct cb_schedule){.name = jsm_read_schedule(machine, i)->definition.name});
    }
    s->counters.schedule_runs = all->totals[CB_SCHEDULE_RUN];
    s->counters.schedule_skips = all->totals[CB_SCHEDULE_SKIPPED];
    s->counters.schedule_misses = all->totals[CB_SCHEDULE_MISSED];
    s->counters.schedule_refusals = all->totals[CB_SCHEDULE_REFUSED];
}

bool sim_schedules_fill(struct sim *s, struct cb_command *command, struct cb_buf *bytes)
{
    const struct model *m = sim_oracle_model(s->oracle);
    const struct model_schedule *steady = model_schedule(m, STEADY);
    /* While members come and go, one node can be the majority. */
    uint32_t tolerated = s->options.nodes == s->options.first ? (s->options.first - 1) / 2 : 0;
    if (steady != NULL && wrong_clocks(s) <= tolerated) {
        check(s, steady, period_s(s));
    }
    const struct model_schedule *timely = model_schedule(m, TIMELY);
    if (steady != NULL && timely != NULL && wrong_clocks(s) <= tolerated) {
        check(s, timely, TIMELY_PERIOD_S);
        check_lateness(s, timely);
        check_order(s, steady, timely);
    }
    *command = (struct cb_command){.op = CB_OP_SCHEDULES_SET, .position = m->schedules_version};
    if (s->faults_are_over) {
        put_removal(s, m, bytes);
    } else if (steady == NULL || sim_one_in(s, 4)) {
        put_changes(s, bytes);
    } else if (sim_one_in(s, 4)) {
        *command = (struct cb_command){.op = CB_OP_SCHEDULE_STEP};
        lockstep_schedule_step(&s->rng, m, CB_STEP_MANUAL, bytes);
    }
    command->body = cb_buf_span(bytes);
    return command->body.len > 0;
}

bool sim_schedules_are_removed(const struct sim *s)
{
    return sim_oracle_model(s->oracle)->n_schedules == 0;
}
