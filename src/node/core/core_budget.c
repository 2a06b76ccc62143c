/* Measures this member's use of disk and memory, and applies the limits of node/budget to it. */
#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

struct budget_queue core_queue(const struct core *c)
{
    return (struct budget_queue){.jobs = jsm_job_count(c->machine),
                                 .body_bytes = jsm_body_bytes(c->machine)};
}

struct budget_disk core_disk(const struct core *c)
{
    struct store_usage db;
    store_usage(c->store, &db);
    return (struct budget_disk){
        .reserve = c->config.reserve_space,
        .fs_free = c->env.free_space(c->env.data),
        .map_free = c->env.map_space != NULL ? c->env.map_space(c->env.data) : BUDGET_UNLIMITED,
        .db_file = db.file_bytes,
        .db_live = db.live_bytes,
        .db_reusable = db.reusable_bytes,
        .uncommitted = core_flush_uncommitted(c),
        .log_files = c->replica != NULL ? replica_log_file_bytes(c->replica) : 0,
        .queue = budget_queue_disk(core_queue(c)),
    };
}

uint64_t core_free_space(const struct core *c)
{
    const struct budget_disk disk = core_disk(c);
    return budget_free(&disk);
}

const struct budget_memory *core_memory_budget(const struct core *c)
{
    return &c->memory;
}

/* The limit of the start stays the ceiling, since a cgroup that cannot be read looks unlimited. */
void core_set_memory_limit(struct core *c, uint64_t limit)
{
    limit = c->config.memory_limit != 0 ? cb_min(limit, c->config.memory_limit) : limit;
    if (limit == c->memory.total || core_install_is_busy(c)) {
        return; /* the worker that loads a state reads the budget */
    }
    c->memory = budget_plan_memory(limit, c->config.body_cache);
    proposer_set_session_memory(c->proposer, c->memory.sessions);
    if (c->memory.body_cache != 0) {
        jsm_keep_bodies(c->machine, c->memory.body_cache);
    }
    cb_log(CB_LOG_WARN, "memory.limit", "limit_mib=%" PRIu64 " jobs_mib=%" PRIu64, limit / CB_MIB,
           c->memory.jobs / CB_MIB);
}

struct jsm_memory core_state_memory(const struct core *c)
{
    struct jsm_memory state = jsm_read_memory(c->machine);
    if (c->env.scale_memory != NULL) {
        c->env.scale_memory(c->env.data, &state);
    }
    return state;
}

/* A full cluster can exceed its budget by a third or more, and must still be able to replace a
 * member. One that is no smaller than this member can hold the state too. */
bool core_state_fits(const struct core *c, struct budget_member member)
{
    if (member.limit >= c->memory.jobs && (!member.keeps_bodies || c->memory.body_cache == 0)) {
        return true;
    }
    struct jsm_memory loaded = core_state_memory(c);
    loaded.jobs -= loaded.reusable;
    loaded.reusable = loaded.split_groups = 0;
    return member.limit == 0 || budget_memory_used(&loaded, member) / 10 * 7 <= member.limit;
}

uint64_t core_memory_free(const struct core *c)
{
    const struct budget_member self = {c->memory.jobs, c->memory.body_cache == 0};
    const struct jsm_memory state = core_state_memory(c);
    return cb_excess(self.limit, budget_memory_used(&state, self));
}

bool core_refuses_clients(const struct core *c)
{
    return c->view.role == REPLICA_LEADER && proposer_refuses_clients(c->proposer);
}

uint64_t core_memory_in_use(const struct core *c)
{
    const struct jsm_memory state = core_state_memory(c);
    return jsm_memory_total(&state) + c->bodies.here_bytes + store_pending_bytes(c->store) +
           (c->replica != NULL ? replica_log_bytes(c->replica) + replica_deferred_bytes(c->replica)
                               : 0);
}

void core_budget_check(struct core *c)
{
    const struct budget_disk disk = core_disk(c);
    const struct budget_log log = budget_log(&disk, &c->memory);
    /* The log for a member that fetches the state uses memory that jobs have left. */
    uint64_t unused = core_memory_free(c) + c->memory.jobs / 8;
    replica_limit_log(c->replica, log.bytes, cb_min(log.pinned_bytes, unused),
                      log.pinned_disk_bytes);
    const struct budget_extended_log extended =
        budget_extended_log(&disk, &c->memory, core_memory_free(c));
    replica_limit_extended_log(c->replica, extended.memory_bytes, extended.disk_bytes);
    core_flush_set_limit(c, &disk);
    core_copy_check_space(c, budget_free(&disk));
    core_compact_check(c, &disk);
    core_bodies_expire(c);
}
