#include "sim/sim_leave.h"

#include <inttypes.h>

#include "common/base/cb_math.h"
#include "model/model.h"
#include "proxy/engine/client/client.h"
#include "sim/sim_delivery.h"
#include "sim/sim_faults_internal.h"
#include "sim/sim_socket_internal.h"

#define PHASE_MAX_NS SECONDS(10)
#define POLL_NS MILLIS(250)
/* The engine asks the leader about a client's jobs at least this often. */
#define JOBS_CHECK_NS SECONDS(1)

static bool holds_job(const struct sim_socket *k)
{
    const struct model *m = sim_oracle_model(k->sim->oracle);
    const struct model_conn *c = model_conn(m, k->proxy->session, k->engine_number);
    for (uint32_t i = 0; c != NULL && i < m->n_jobs; i++) {
        if (m->jobs[i]->state == CB_STATE_RESERVED && m->jobs[i]->holder == c) {
            return true;
        }
    }
    return false;
}

static void each_socket(struct sim_proxy *p, void (*each)(struct sim_socket *k))
{
    CB_LIST_FOREACH_SAFE(it, tmp, &p->conns)
    {
        each(CB_CONTAINER(it, struct sim_socket, at_proxy));
    }
}

static void check_job_is_held(struct sim_socket *k)
{
    struct sim *s = k->sim;
    k->busy_ns = holds_job(k) || k->server->reserves.open != NULL ? sim_now(s) : k->busy_ns;
    uint64_t since_ns = cb_max(k->busy_ns, k->proxy->phase_ns);
    if (!k->server_closes && engine_client_has_job(k->server) &&
        sim_calm_exceeds(k->proxy, since_ns, SIM_CALM_STALL_MAX_NS + JOBS_CHECK_NS)) {
        sim_miss(s, "P35", "%s waits for connection %u, which has held no job since %" PRIu64 " ms",
                 k->proxy->name, k->number, since_ns / CB_NS_PER_MS);
    }
}

/* As an event of the process, it is followed by a turn, which notices the end of a phase. */
static void on_poll(void *arg)
{
    struct sim_proxy *p = arg;
    if (p->phase == SIM_WITHHOLDING || p->phase == SIM_DRAINING) {
        each_socket(p, check_job_is_held);
    }
    if (p->phase != SIM_SERVING) {
        fake_at(&p->process, sim_now(p->sim) + POLL_NS, on_poll, sim_drop_nothing, p);
    }
}

static void enter(struct sim_proxy *p, enum sim_phase phase)
{
    static const char *const names[] = {[SIM_WITHHOLDING] = "withholds jobs",
                                        [SIM_DRAINING] = "drains",
                                        [SIM_QUIESCING] = "quiesces",
                                        [SIM_CLOSING] = "stops"};
    sim_trace(p->sim, "%s %s", p->name, names[phase]);
    if (p->phase == SIM_SERVING) {
        fake_at(&p->process, sim_now(p->sim), on_poll, sim_drop_nothing, p);
    }
    p->phase = phase;
    p->phase_ns = sim_now(p->sim);
    sim_proxy_wake(p);
}

/* Returns NULL if the chosen proxy cannot act on a signal now. */
static struct sim_proxy *choose(struct sim *s)
{
    struct sim_proxy *p = sim_fault_any_proxy(s);
    return p->engine != NULL && p->phase == SIM_SERVING && p->process.paused_until_ns <= sim_now(s)
               ? p
               : NULL;
}

/* ---- a stop ---- */

static void restart(struct sim *s, unsigned who, uint64_t instance)
{
    struct sim_proxy *p = &s->proxies[who];
    if (p->engine != NULL && p->instance == instance) {
        sim_proxy_crash(p);
        sim_proxy_boot(p);
    }
}

void sim_leave_stop(struct sim_proxy *p)
{
    struct sim *s = p->sim;
    s->counters.proxy_stops++;
    enter(p, SIM_CLOSING);
    engine_stop(p->engine, sim_proxy_now(p));
    sim_sockets_given_up(p);
    sim_fault_mend_in(s, sim_between(s, 0, sim_one_in(s, 2) ? MILLIS(20) : SECONDS(2)), restart,
                      p->number, p->instance);
}

/* ---- a drain ---- */

static void watch_jobs(struct sim_socket *k)
{
    engine_client_watch_jobs(k->server, sim_proxy_now(k->proxy));
}

static void begin_draining(struct sim_proxy *p)
{
    p->sim->counters.drains++;
    enter(p, SIM_DRAINING);
    each_socket(p, watch_jobs);
}

/* An early delete may still be on its way, so the log cannot show whether that job is finished. */
static void close_if_idle(struct sim_socket *k)
{
    struct sim *s = k->sim;
    if (!engine_client_is_idle(k->server)) {
        return;
    }
    if (!s->options.has_early_delete && holds_job(k)) {
        sim_fail(s, "P35", "%s drains connection %u, which holds a job", k->proxy->name, k->number);
    }
    s->counters.drained_connections++;
    sim_socket_dismiss(k);
}

/* The history of random clients cannot explain a reserve that is refused a ready job. */
void sim_leave_drain(struct sim *s)
{
    struct sim_proxy *p = choose(s);
    if (p != NULL && s->options.has_apps && !sim_one_in(s, 4)) {
        s->counters.withholdings++;
        enter(p, SIM_WITHHOLDING);
        each_socket(p, sim_socket_withhold_jobs);
    } else if (p != NULL) {
        begin_draining(p);
    }
}

/* ---- a handover ---- */

static void excuse_if_closed(struct sim_socket *k)
{
    if (k->server_closes && k->scope.may != 0) { /* it had not entered its namespace yet */
        sim_calm_excuse(k->sim, k->number);
    }
}

void sim_leave_hand_over(struct sim *s)
{
    struct sim_proxy *p = choose(s);
    if (p != NULL) {
        enter(p, SIM_QUIESCING);
        engine_quiesce(p->engine, sim_proxy_now(p));
        each_socket(p, excuse_if_closed);
    }
}

static void save_all(struct sim_proxy *p, struct cb_buf *out)
{
    engine_save(p->engine, out);
    CB_LIST_FOREACH(it, &p->conns)
    {
        const struct sim_socket *k = CB_CONTAINER(it, struct sim_socket, at_proxy);
        engine_client_save(k->server, CB_SPAN_NULL, out);
    }
}

static void restore_all(struct sim_proxy *p, struct cb_span saved)
{
    struct cb_reader in;
    cb_reader_init(&in, saved);
    bool is_read = engine_restore(p->engine, &in);
    CB_LIST_FOREACH(it, &p->conns)
    {
        struct sim_socket *k = CB_CONTAINER(it, struct sim_socket, at_proxy);
        k->server_reads = true;
        k->server = is_read ? engine_client_restore(p->engine, k, &in) : NULL;
        is_read = k->server != NULL;
        p->sim->counters.inherited_connections++;
    }
    if (!is_read || in.p != in.end) {
        sim_fail(p->sim, "P35", "%s cannot read what its previous process saved", p->name);
    }
}

/* The time without a process is modelled as a pause of the new one. */
static void hand_over(struct sim_proxy *p)
{
    struct sim *s = p->sim;
    struct cb_buf saved = CB_BUF_NULL;
    uint64_t gap_ns = sim_between(s, 0, sim_one_in(s, 8) ? SECONDS(15) : MILLIS(300));
    sim_trace(s, "%s hands over, and is back in %" PRIu64 " ms", p->name, gap_ns / CB_NS_PER_MS);
    s->counters.handovers++;
    save_all(p, &saved);
    sim_note_bytes(s, p->number, cb_buf_span(&saved));
    sim_proxy_replace_engine(p);
    restore_all(p, cb_buf_span(&saved));
    cb_buf_fini(&saved);
    p->back_ns = p->process.paused_until_ns = sim_now(s) + gap_ns;
    sim_proxy_wake(p);
}

/* ---- the phases ---- */

void sim_leave_step(struct sim_proxy *p)
{
    bool is_late = sim_now(p->sim) >= p->phase_ns + PHASE_MAX_NS;
    if (p->phase == SIM_WITHHOLDING && (is_late || !engine_has_jobs(p->engine))) {
        begin_draining(p);
    } else if (p->phase == SIM_DRAINING) {
        each_socket(p, close_if_idle);
        if (is_late || cb_list_is_empty(&p->conns)) {
            sim_leave_stop(p);
        }
    } else if (p->phase == SIM_QUIESCING && engine_is_quiescent(p->engine)) {
        hand_over(p);
    } else if (p->phase == SIM_QUIESCING && is_late) {
        if (sim_calm_exceeds(p, p->phase_ns, SIM_CALM_STALL_MAX_NS)) {
            sim_miss(p->sim, "P35", "%s cannot hand over, though nothing is in its way", p->name);
        }
        sim_leave_stop(p);
    }
}
