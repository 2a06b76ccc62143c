/* Connects the scheduler to the members' wall clocks and to the proposer (ADR 30). */
#include "node/core/core_internal.h"
#include "node/scheduler/scheduler.h"

/* A report that was in flight for longer would look like a clock that was set back. */
#define REPORT_AGE_MAX_NS (2 * CB_NS_PER_S)

void core_schedules_heard(struct core *c, uint64_t id, uint64_t wall_ns, uint64_t age_ns)
{
    if (age_ns <= REPORT_AGE_MAX_NS) {
        wall_clocks_record(&c->schedules.clocks,
                           (struct wall_report){id, wall_ns, cb_clock_boottime_ns(c->env.clock)});
    }
}

struct wall_time core_wall_time(struct core *c)
{
    uint64_t voters[CB_CLUSTER_NODES_MAX] = {0};
    size_t n = 0;
    for (size_t i = 0; i < c->health.n; i++) {
        if (c->health.rows[i].progress.role == REPLICA_VOTER) {
            voters[n++] = c->health.rows[i].progress.id;
        }
    }
    core_schedules_heard(c, c->config.self, cb_clock_wall_ns(c->env.clock), 0);
    return wall_clocks_read(&c->schedules.clocks, voters, n, cb_clock_boottime_ns(c->env.clock));
}

bool core_schedules_lack_time(struct core *c)
{
    return c->schedules.scheduler != NULL && !wall_time_is_agreed(core_wall_time(c));
}

void core_schedules_stop(struct core *c)
{
    scheduler_destroy(c->schedules.scheduler);
    c->schedules.scheduler = NULL;
}

/* The next pass finds any step that was lost or refused, so the replies do not matter. */
static void on_applied(void *owner, const struct cb_reply *replies, uint32_t n)
{
    (void)replies;
    (void)n;
    ((struct core_schedules *)owner)->is_in_flight = false;
}

void core_schedules_turn(struct core *c)
{
    struct core_schedules *s = &c->schedules;
    if (jsm_read_schedules(c->machine)->n == 0 || c->is_stopped ||
        !proposer_is_serving(c->proposer)) {
        core_schedules_stop(c);
        return;
    }
    uint64_t now_ns = core_now(c);
    if (s->is_in_flight || now_ns < s->next_ns) {
        return;
    }
    const struct prop_clock_word cluster = proposer_clock_tell(c->proposer);
    if (!cluster.knows) {
        return; /* the entry that sets the cluster clock is in flight */
    }
    if (s->scheduler == NULL) {
        s->scheduler = scheduler_create(cluster.now_ns);
    }
    struct scheduler_batch batch =
        scheduler_plan(s->scheduler, c->machine, core_wall_time(c), cluster.now_ns);
    struct cb_buf why = CB_BUF_NULL;
    s->is_in_flight = batch.n > 0 && proposer_call(c->proposer, batch.commands, NULL, batch.n,
                                                   on_applied, s, &why) == PROPOSER_CALL_TAKEN;
    cb_buf_fini(&why);
    s->next_ns = now_ns + cb_max(batch.wait_ns, CB_NS_PER_MS);
    c->env.set_timer(c->env.data, CORE_TIMER_SCHEDULES, s->next_ns);
}
