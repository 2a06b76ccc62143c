#include "sim/sim_age.h"

#include "common/base/cb_bytes.h"
#include "node/jsm/queue/machine.h"
#include "node/jsm/queue/session.h"
#include "node/replica/replica_frame.h"
#include "node/replica/replica_internal.h"
#include "proxy/engine/client/client.h"
#include "proxy/engine/session/session_internal.h"

/* These bits are 0 in the incarnation of an aged proxy. A proxy that gives up its session adds one
 * to the incarnation and counts from 0 again, so the nodes must not age that next session. */
#define INCARNATION_MASK UINT64_C(0xff)

/* Returns a number that is 1 to `distance` below 2^31 or 2^32. */
static uint64_t draw_near_boundary(struct cb_rng *rng, uint64_t distance)
{
    uint64_t boundary = UINT64_C(1) << (31 + cb_rng_below(rng, 2));
    return boundary - 1 - cb_rng_below(rng, distance);
}

/* The distances are so short that most runs cover them during their faults. */
void sim_age_draw(struct sim_options *o)
{
    struct cb_rng rng;
    cb_rng_init(&rng, o->seed ^ UINT64_C(0x616765));
    o->is_aged = true;
    o->age.index = draw_near_boundary(&rng, 1500);
    o->age.job_id = draw_near_boundary(&rng, 200);
    o->age.seq = draw_near_boundary(&rng, 500);
    o->age.number = draw_near_boundary(&rng, 300);
    o->age.stamp_ns = draw_near_boundary(&rng, 30000) * CB_NS_PER_MS;
    o->age.uptime_ns = (draw_near_boundary(&rng, 1) + 1) * CB_NS_PER_MS - SIM_UPTIME_SPREAD_NS;
}

static struct model *model_of(struct sim *s)
{
    return (struct model *)(uintptr_t)sim_oracle_model(s->oracle);
}

static struct jsm *machine_of(struct sim_node *n)
{
    return (struct jsm *)(uintptr_t)core_machine(n->core);
}

void sim_age_start(struct sim *s)
{
    struct model *m = model_of(s);
    m->last_id += s->options.age.job_id;
    m->now += s->options.age.stamp_ns;
}

/* The log begins behind a snapshot of the empty state, in the format of replica_snapshot.c. */
static void create_aged_log(struct log_disk *disk, const struct replica_config *c, uint64_t index)
{
    struct raft_configuration conf;
    struct raft_buffer members;
    uint8_t marker[REPLICA_MARKER_SIZE];
    replica_configuration(c, &conf);
    CB_ASSERT(raft_configuration_encode(&conf, &members) == 0);
    replica_marker_write(marker, 0);

    struct cb_buf bytes = CB_BUF_NULL;
    cb_put_u64(&bytes, 1); /* the index of the members */
    cb_put_u32(&bytes, sizeof marker);
    cb_buf_append(&bytes, marker, sizeof marker);
    cb_buf_append(&bytes, members.base, members.len);

    char error[LOG_SENTENCE_MAX];
    struct log_vote vote = {0};
    const struct log_base base = {index, 1, cb_buf_span(&bytes)};
    CB_ASSERT(log_create_behind(disk, &base, error));
    CB_ASSERT(log_vote_store(disk, &vote, base.term, 0) == 0);
    disk->ops->close(disk, vote.file);
    cb_buf_fini(&bytes);
    raft_free(members.base);
    raft_configuration_close(&conf);
}

void sim_age_bootstrap(struct sim_node *n, const struct replica_config *config)
{
    const struct sim_options *o = &n->sim->options;
    if (o->is_aged) {
        create_aged_log(&n->fake->files.base, config, o->age.index);
    } else {
        replica_bootstrap(&n->fake->files.base, config);
    }
}

void sim_age_loaded(struct sim_node *n)
{
    const struct sim_options *o = &n->sim->options;
    struct jsm *m = machine_of(n);
    if (o->is_aged && m->index == 0) {
        m->next_job_id += o->age.job_id;
        m->next_seq += o->age.seq;
        m->next_tube_id += o->age.seq;
        m->now_ns = o->age.stamp_ns;
        proposer_set_machine(core_proposer(n->core), m); /* it reads the clock again */
    }
}

void sim_age_proxy(struct sim_proxy *p)
{
    const struct sim_options *o = &p->sim->options;
    if (o->is_aged) {
        struct session *s = p->engine->session;
        s->random &= ~INCARNATION_MASK;
        s->queue.first = o->age.number + 1;
        s->queue.last_sent = s->seen_result = o->age.number;
    }
}

static bool is_new_and_aged(uint64_t session, struct jsm_incarnation incarnation, uint64_t index)
{
    return session == index && (incarnation.random & INCARNATION_MASK) == 0;
}

/* The core has neither stored the session yet, nor replied to its proxy. */
static void age_sessions(struct jsm *m, uint64_t number)
{
    CB_LIST_FOREACH(it, &m->sessions)
    {
        struct jsm_session *s = CB_CONTAINER(it, struct jsm_session, link);
        if (is_new_and_aged(s->id, s->incarnation, m->index)) {
            s->last_request = s->last_result = s->acked_result = s->stored_to = number;
        }
    }
}

static void age_model_sessions(struct model *m, uint64_t index, uint64_t number)
{
    for (uint32_t i = 0; i < m->n_sessions; i++) {
        struct model_session *s = m->sessions[i];
        if (is_new_and_aged(s->id, s->incarnation, index)) {
            s->last_request = s->last_result = s->acked = number;
        }
    }
}

static bool has_crossed(uint64_t first, uint64_t now)
{
    return now >> 31 > first >> 31;
}

static void count_crossings(struct sim_node *n, const struct jsm *m)
{
    const struct sim_age *age = &n->sim->options.age;
    struct sim_counters *c = &n->sim->counters;
    c->aged_indexes |= has_crossed(age->index, m->index);
    c->aged_job_ids |= has_crossed(age->job_id, m->next_job_id - 1);
    c->aged_sequences |= has_crossed(age->seq, m->next_seq - 1);
    c->aged_clocks |= has_crossed(age->stamp_ns / CB_NS_PER_MS, m->now_ns / CB_NS_PER_MS);
    c->aged_uptimes |= has_crossed(n->fake->process.clock_offset_ns / CB_NS_PER_MS,
                                   fake_local_ns(&n->fake->process) / CB_NS_PER_MS);
    CB_LIST_FOREACH(it, &m->sessions)
    {
        const struct jsm_session *s = CB_CONTAINER(it, const struct jsm_session, link);
        c->aged_requests |= has_crossed(age->number, s->last_request);
        c->aged_results |= has_crossed(age->number, s->last_result);
    }
}

void sim_age_applied(struct sim_node *n, bool is_first)
{
    struct sim *s = n->sim;
    struct jsm *m = machine_of(n);
    if (!s->options.is_aged) {
        return;
    }
    age_sessions(m, s->options.age.number);
    if (is_first) {
        age_model_sessions(model_of(s), m->index, s->options.age.number);
    }
    if (sim_is_safety(s)) {
        count_crossings(n, m);
    }
}
