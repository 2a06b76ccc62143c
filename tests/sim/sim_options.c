#include "sim/sim_options.h"

#include <inttypes.h>
#include <stdio.h>

#include "model/model.h"
#include "sim/sim.h"

#define DEFAULT_SESSION_TIMEOUT_NS (30 * CB_NS_PER_S)
/* So that a degraded proxy and a healthy one are both likely to have a client. */
#define LASTING_CLIENTS_MIN 5

static const char *const fault_names[SIM_FAULT_COUNT] = {
#define X(symbol, name, what) name,
    SIM_FAULTS(X)
#undef X
};

const char *sim_fault_name(enum sim_fault f)
{
    return fault_names[f];
}

static uint64_t between(struct cb_rng *rng, uint64_t min, uint64_t max)
{
    return min + cb_rng_below(rng, max - min + 1);
}

/* Some seeds have one class of fault alone, a few none, most have half of them. */
static uint32_t draw_faults(struct cb_rng *rng)
{
    static_assert(SIM_FAULT_COUNT <= 32, "each class is a bit");
    uint32_t all = (uint32_t)((UINT64_C(1) << SIM_FAULT_COUNT) - 1);
    switch (cb_rng_below(rng, 10)) {
    case 0:
        return 1u << cb_rng_below(rng, SIM_FAULT_COUNT);
    case 1:
        return cb_rng_chance(rng, 1, 3) ? 0 : all;
    default:
        return (uint32_t)cb_rng_u64(rng) & all;
    }
}

struct snapshots {
    unsigned threshold, trailing, inflight;
};

/* The last is what production runs with; the others make snapshots often, and have to be safe too
 * (ADR 6). */
static const struct snapshots snapshot_choices[] = {
    {64, 128, 16},
    {64, 128, 16},
    {200, 400, 64},
    {CB_RAFT_SNAPSHOT_THRESHOLD, CB_RAFT_SNAPSHOT_TRAILING, CB_RAFT_INFLIGHT_MAX},
};

/* In one seed of three each node has its own, as in production, where memory decides: so that one
 * has let go of what another still has. */
#define DRAWN_NODES 5

static void draw_snapshots(struct sim_options *o, struct cb_rng *rng)
{
    bool is_mixed = cb_rng_chance(rng, 1, 3);
    const struct snapshots *c = &snapshot_choices[cb_rng_below(rng, 4)];
    o->inflight_max = is_mixed ? CB_RAFT_INFLIGHT_MIN : c->inflight;
    for (uint32_t id = 1; id <= DRAWN_NODES; id++) {
        o->snapshots[id].threshold = c->threshold;
        o->snapshots[id].trailing = c->trailing;
        if (is_mixed) {
            c = &snapshot_choices[cb_rng_below(rng, 4)];
        }
    }
    for (uint32_t id = DRAWN_NODES + 1; id <= SIM_NODES_MAX; id++) {
        o->snapshots[id] = o->snapshots[id - DRAWN_NODES];
    }
}

static void draw_cluster(struct sim_options *o, struct cb_rng *rng)
{
    uint64_t kind = cb_rng_below(rng, 20);
    o->first = kind <= 1 ? 1 : kind <= 3 ? 5 : 3;
    o->nodes = o->first;
    o->proxies = (uint32_t)between(rng, 1, SIM_PROXIES_USUAL);
    o->clients = (uint32_t)between(rng, 1, 8);
    o->pace = (uint32_t[]){1, 3, 6}[cb_rng_below(rng, 3)];
    draw_snapshots(o, rng);
    o->log_bytes = (uint64_t[]){CB_RAFT_LOG_BYTES, CB_MIB, 100 * CB_KIB}[cb_rng_below(rng, 3)];
    o->session_timeout_ns = between(rng, 3, 12) * CB_NS_PER_S;
    o->lmdb = cb_rng_chance(rng, 1, 8);
    o->job_size_max = CB_JOB_SIZE_DEFAULT; /* what the clients count on */
}

void sim_options_use_small_disks(struct sim_options *o)
{
    o->has_small_disks = true;
    o->job_size_max = CB_JOB_SIZE_MAX;
    o->log_bytes = CB_RAFT_LOG_BYTES;
    o->part_size = CB_STATE_PART_SIZE;
    o->faults &= ~(1u << SIM_FAULT_SLOW_LINK); /* one job would take minutes */
    o->lmdb = false;                           /* the files' sizes are modelled */
    o->faults |= 1u << SIM_FAULT_SMALL_DISK;
    o->has_policies = o->has_apps = false;
}

void sim_options_use_apps(struct sim_options *o)
{
    o->has_apps = !o->has_small_disks;
    o->has_policies = o->has_loads = false;
}

void sim_options_use_small_limits(struct sim_options *o)
{
    struct cb_rng rng;
    cb_rng_init(&rng, ~o->seed);
    if (!o->has_small_disks) {
        o->has_small_limits = true;
        o->has_policies = !o->has_apps; /* the history cannot explain refusals either */
        o->has_small_memory = !o->has_apps && cb_rng_chance(&rng, 1, 2);
        o->keeps_much = !o->has_apps && cb_rng_chance(&rng, 1, 2);
        o->bounds = model_small_bounds(&rng);
    }
}

void sim_options_use_resets(struct sim_options *o)
{
    const uint32_t elections = 1u << SIM_FAULT_CRASH | 1u << SIM_FAULT_TRANSFER;
    const uint32_t others = 1u << SIM_FAULT_LOSS | 1u << SIM_FAULT_LATE | 1u << SIM_FAULT_TWICE |
                            1u << SIM_FAULT_PARTITION | 1u << SIM_FAULT_ONEWAY |
                            1u << SIM_FAULT_LAG | 1u << SIM_FAULT_CRASH_ALL | 1u << SIM_FAULT_TORN;
    o->has_resets = true;
    o->drawn = (o->drawn & others) | elections;
    o->faults = (o->faults & others) | elections;
    o->fault_gap_ns /= 2;
    o->nodes = o->first == 5 ? 5 : 3;
    o->first = o->seed % 3 == 0 ? 1 : o->nodes;
    o->proxies = 1;
    o->clients = o->left_down = 0;
    o->lmdb = o->has_small_disks = o->has_operator = o->has_loads = false;
    o->has_policies = o->has_apps = o->draws_small_limits = false;
}

void sim_options_use_lasting(struct sim_options *o)
{
    o->has_lasting = o->nodes == o->first && o->first > 1 && !o->has_small_disks &&
                     !o->has_policies && !o->has_apps && !o->has_loads && !o->has_resets;
    if (o->has_lasting) {
        o->session_timeout_ns = DEFAULT_SESSION_TIMEOUT_NS;
        o->duration_ns /= 3;
        o->left_down = 0;
        o->proxies = SIM_PROXIES_USUAL;
        o->clients = o->clients < LASTING_CLIENTS_MIN ? LASTING_CLIENTS_MIN : o->clients;
        o->has_freeze = o->seed % 10 < 3;
        o->queue_bytes = o->has_freeze ? 2 * CB_KIB : o->queue_bytes;
        o->faults |= 1u << SIM_FAULT_PAUSE; /* for the history's check; it is not drawn */
        o->changes_max = 0; /* the checks of a degradation assume the daemon's limit */
    }
}

void sim_options_use_catch_up(struct sim_options *o)
{
    if (o->has_lasting) {
        o->has_catch_up = true;
        o->changes_max = 8;
        o->log_bytes = CB_RAFT_LOG_BYTES; /* a full log would hold acknowledgements too */
    }
}

void sim_options_use_firewall(struct sim_options *o)
{
    struct cb_rng rng;
    cb_rng_init(&rng, ~o->seed);
    if (!o->has_lasting) {
        return;
    }
    o->has_firewall = true;
    o->nodes = o->first = cb_rng_chance(&rng, 1, 3) ? 5 : 3;
    o->proxies = cb_rng_chance(&rng, 1, 2) ? o->nodes : (uint32_t)between(&rng, 1, o->nodes + 1);
    o->clients = cb_rng_chance(&rng, 1, 4) ? 2 : 0; /* idle proxies report too, and cost less */
    o->duration_ns /= 5;
    o->lmdb = false;
    /* The firewall would block a state transfer. */
    o->log_bytes = CB_RAFT_LOG_BYTES;
    for (uint32_t id = 1; id <= SIM_NODES_MAX; id++) {
        o->snapshots[id].threshold = CB_RAFT_SNAPSHOT_THRESHOLD;
        o->snapshots[id].trailing = CB_RAFT_SNAPSHOT_TRAILING;
    }
}

void sim_options_use_members(struct sim_options *o)
{
    o->first = o->seed % 2 == 0 ? 1 : 3;
    o->nodes = SIM_NODES_MAX;
    o->left_down = 0;
    o->drawn = o->faults = 1u << SIM_FAULT_TIMELY;
}

void sim_options_draw(struct sim_options *o, uint64_t seed, uint32_t without)
{
    struct cb_rng rng;
    cb_rng_init(&rng, seed);
    *o = (struct sim_options){.seed = seed, .bounds = jsm_default_limits};
    o->drawn = draw_faults(&rng);
    o->faults = o->drawn & ~without;
    draw_cluster(o, &rng);
    o->duration_ns = between(&rng, 40, 90) * CB_NS_PER_S;
    o->fault_gap_ns = between(&rng, 1000, 12000) * CB_NS_PER_MS;
    o->net_ns = between(&rng, 50, 5000) * 1000;
    o->disk_ns = between(&rng, 50, 8000) * 1000;
    o->left_down = cb_rng_chance(&rng, 1, 2) ? (o->nodes - 1) / 2 : 0;
    o->part_size = (size_t[]){16 * CB_KIB, 64 * CB_KIB, CB_STATE_PART_SIZE}[cb_rng_below(&rng, 3)];
    o->queue_bytes = (size_t[]){2 * CB_KIB, 64 * CB_KIB, 0}[cb_rng_below(&rng, 3)];
    if (o->first != 5 && cb_rng_chance(&rng, o->first == 1 ? 2 : 1, 3)) {
        o->nodes += (uint32_t)between(&rng, 1, SIM_NODES_MAX - o->first);
        o->left_down = 0; /* what is a minority changes */
    }
    if (cb_rng_chance(&rng, 2, 5)) {
        o->body_cache = (uint64_t[]){1, 4 * CB_KIB, 64 * CB_KIB}[cb_rng_below(&rng, 3)];
    }
    o->steps = (uint32_t[]){0, 1, 2, 7}[cb_rng_below(&rng, 4)];
    /* Rare, because such a run moves gigabytes. */
    if ((o->faults >> SIM_FAULT_SMALL_DISK & 1) != 0 && cb_rng_chance(&rng, 1, 24)) {
        sim_options_use_small_disks(o);
    }
    o->has_operator = cb_rng_chance(&rng, 1, 2);
    o->has_loads = o->has_operator && cb_rng_chance(&rng, 1, 5);
    o->has_policies = cb_rng_chance(&rng, 1, 4) && !o->has_small_disks;
    if (cb_rng_chance(&rng, 1, 3) && !o->has_policies && !o->has_loads) {
        sim_options_use_apps(o);
    }
    o->draws_small_limits = (o->has_policies || o->has_apps) && cb_rng_chance(&rng, 1, 3);
    o->draws_resets = cb_rng_chance(&rng, 1, 8);
    o->has_early_delete = cb_rng_chance(&rng, 1, 3);
    o->draws_lasting = cb_rng_chance(&rng, 2, 3);
    o->changes_max = (uint32_t[]){0, 0, 8, 32}[cb_rng_below(&rng, 4)];
    o->draws_aged = cb_rng_chance(&rng, 1, 4);
}

void sim_options_print(const struct sim_options *o)
{
    printf("seed %" PRIu64 ": %u nodes of %u, %u proxies, %u clients, %" PRIu64 " s, snapshots",
           o->seed, o->first, o->nodes, o->proxies, o->clients, o->duration_ns / CB_NS_PER_S);
    for (uint32_t id = 1; id <= o->nodes; id++) {
        printf(" %u/%u", o->snapshots[id].threshold, o->snapshots[id].trailing);
    }
    printf(", %s, session %" PRIu64 " s, net %" PRIu64 " us, disk %" PRIu64
           " us, parts of %zu KiB, queues of %zu KiB, %" PRIu64
           " bytes of bodies, %u steps, %u left down, a fault every %" PRIu64 " ms:",
           o->lmdb              ? "LMDB"
           : o->has_small_disks ? "small disks"
                                : "store in memory",
           o->session_timeout_ns / CB_NS_PER_S, o->net_ns / 1000, o->disk_ns / 1000,
           o->part_size / CB_KIB, o->queue_bytes / CB_KIB, o->body_cache, o->steps, o->left_down,
           o->fault_gap_ns / CB_NS_PER_MS);
    for (int f = 0; f < SIM_FAULT_COUNT; f++) {
        if ((o->faults >> f & 1) != 0) {
            printf(" %s", fault_names[f]);
        }
    }
    printf("%s%s%s%s", o->faults == 0 ? " none" : "",
           o->has_small_memory   ? "; small limits and memory"
           : o->has_small_limits ? "; small limits"
                                 : "",
           o->has_policies ? "; policies"
           : o->has_apps   ? "; applications"
                           : "",
           o->has_resets     ? "; resets"
           : o->has_loads    ? "; loads"
           : o->has_operator ? "; leases"
                             : "");
    printf("%s", o->has_early_delete ? "; early deletes" : "");
    if (o->has_firewall) {
        printf("; a firewall");
    } else if (o->has_lasting) {
        printf("; %s", o->has_catch_up ? "followers catch up" : "a degradation stays");
    }
    if (o->is_aged) {
        printf("; aged");
    }
    if (o->old_level != 0) {
        printf("; old members have feature level %u", o->old_level);
    }
    if (o->upgrade_ns != 0) {
        printf(" until %" PRIu64 " s", o->upgrade_ns / CB_NS_PER_S);
    }
    printf("\n");
}
