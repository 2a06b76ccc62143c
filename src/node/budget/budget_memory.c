#include "node/budget/budget.h"

#include "common/base/cb_math.h"

/* Libraries, threads, and the buffers that the largest jobs pass through. */
#define PROCESS_BYTES (48 * CB_MIB)
/* Of those buffers, the part that is idle while puts are refused. */
#define PUT_BUFFER_BYTES (32 * CB_MIB)
#define BODY_CACHE_MAX (256 * CB_MIB)
#define LOG_MIN (12 * CB_MIB)
/* An uncommitted body exists in the state machine, in the batch and in LMDB's dirty pages. */
#define DIRTY_COPIES 3
/* A connection with a tube of its own. No `use` is refused, so each must have room for that. */
#define CONNECTION_BYTES (2 * CB_KIB)

struct budget_memory budget_plan_memory(uint64_t total, uint64_t body_cache)
{
    struct budget_memory m = {
        .total = total,
        .body_cache = body_cache == BUDGET_CACHE_AUTO ? cb_clamp(total / 16, 1, BODY_CACHE_MAX)
                                                      : cb_min(body_cache, total / 2),
        .fetched = cb_clamp(total / 32, CB_JOB_SIZE_MAX + 2 * CB_BODY_FETCH_BYTES,
                            CB_BODIES_HERE_BYTES_MAX),
        .dirty = cb_clamp(total / 32, CB_JOB_SIZE_MAX, CB_STORE_DIRTY_BYTES_MAX),
        .log = cb_clamp(total / 32 * 3, LOG_MIN, CB_RAFT_LOG_BYTES),
        .sessions = cb_clamp(total / 16, CB_SESSIONS_BYTES_MIN, CB_SESSIONS_BYTES_MAX),
        .session_queue = cb_clamp(total / 256, CB_MIB, CB_SESSION_QUEUE_BYTES_MAX),
    };
    /* The log exceeds its limit by a third while a snapshot waits for the disk. */
    uint64_t fixed = PROCESS_BYTES + m.sessions + m.body_cache + m.fetched +
                     DIRTY_COPIES * m.dirty + m.log + m.log / 3;
    /* The state still grows once puts are refused: by an eighth for connections, and by up to a
     * third if every job fails and gets its optional fields. */
    uint64_t state = cb_excess(total, fixed);
    m.jobs = cb_max(cb_min(state / 8 * 7, (state + PUT_BUFFER_BYTES) / 10 * 7), total / 16);
    m.pinned_log = m.jobs / 4;
    /* A node with deferred entries serves no proxy, so they use the sessions' memory. Those of the
     * overdraft count twice, because the log's limit does not include them. */
    m.deferred = m.log / 3;
    m.overdraft = (m.sessions - m.deferred) / 2;
    return m;
}

/* All shares below are sixteenths of a member's limit. */
enum {
    /* Each kind of kept state can always have this much, whatever the others take. The share of
     * connections is not charged, so workers can connect to a full cluster. */
    SHARE_OWN = 1,
    SHARE_OWN_CLIENTS = 2,
    /* Beyond that, a kind may grow until all kept state has this much. A flood of watches stops
     * before it can keep other clients out, and no flood leaves an empty queue without room. */
    SHARE_WATCHES = 8,
    SHARE_POLICIES = 10,
    SHARE_CLIENTS = 12,
    SHARE_ALL = 16,
    /* Scattered deletes leave holes that only new jobs can fill. So many of them count as free;
     * with more, tubes or watches could take memory that is not there. */
    SHARE_REUSABLE = 4,
    /* No connection is accepted for a state of this size, which a full queue stays below. */
    SHARE_CEILING = 24,
};

static uint64_t share(struct budget_member member, unsigned sixteenths)
{
    return member.limit / SHARE_ALL * sixteenths;
}

static uint64_t job_bytes(const struct jsm_memory *s, struct budget_member member)
{
    return s->jobs - cb_min(s->reusable, share(member, SHARE_REUSABLE)) - s->cached_bodies +
           (member.keeps_bodies ? s->large_bodies : 0);
}

uint64_t budget_memory_used(const struct jsm_memory *s, struct budget_member member)
{
    return job_bytes(s, member) + s->split_groups + s->remembered.bytes + s->idle_tubes.bytes +
           cb_excess(s->watches.bytes, share(member, SHARE_OWN));
}

uint64_t budget_clients_when_full(const struct jsm_memory *s, uint64_t earlier)
{
    return earlier != 0 ? earlier : s->watches.bytes;
}

bool budget_is_memory_low(uint64_t used, uint64_t limit, bool was_low)
{
    return used >= (was_low ? limit - limit / 16 : limit);
}

/* Returns how many objects of their present mean size fit into `allowed` bytes. */
static uint64_t quota_of(struct jsm_kept_use use, uint64_t allowed)
{
    if (use.bytes < allowed / 4 * 3 || use.count == 0) {
        return 0;
    }
    return cb_max(allowed / cb_max(use.bytes / use.count, 1), 1);
}

static uint64_t
policy_bytes_max(struct jsm_kept_use use, uint64_t kept, struct budget_member member)
{
    return cb_max(cb_excess(share(member, SHARE_POLICIES), kept - use.bytes),
                  share(member, SHARE_OWN));
}

/* Reserves create gates, also while puts are refused. */
static uint64_t
rate_bytes_max(const struct jsm_memory *s, uint64_t kept, struct budget_member member)
{
    uint64_t others = budget_memory_used(s, member) - s->idle_tubes.bytes;
    return cb_min(policy_bytes_max(s->idle_tubes, kept, member),
                  share(member, SHARE_OWN) + cb_excess(member.limit, others));
}

/* Unlike remembered puts, connections grow without puts, so the jobs limit them too. The
 * jobs cannot take away the `promised` bytes. */
static uint64_t connection_bytes_max(const struct jsm_memory *s,
                                     struct budget_member member,
                                     unsigned own,
                                     unsigned all_kept,
                                     uint64_t promised)
{
    uint64_t policies = s->remembered.bytes + s->idle_tubes.bytes;
    uint64_t others = job_bytes(s, member) + policies;
    uint64_t available = cb_max(share(member, own) + cb_excess(member.limit, others),
                                cb_min(promised, cb_excess(share(member, SHARE_CEILING), others)));
    return cb_clamp(cb_excess(share(member, all_kept), policies + s->watched_rates),
                    share(member, own), available);
}

struct budget_kept budget_limit_kept(const struct jsm_memory *s,
                                     uint64_t clients_when_full,
                                     const struct budget_member *members,
                                     size_t n)
{
    uint64_t kept = s->watches.bytes + s->watched_rates + s->remembered.bytes + s->idle_tubes.bytes;
    uint64_t watches = BUDGET_UNLIMITED;
    uint64_t clients = BUDGET_UNLIMITED;
    uint64_t remembered = BUDGET_UNLIMITED;
    uint64_t idle_tubes = BUDGET_UNLIMITED;
    uint64_t connections = CB_CONNECTIONS_MAX;
    for (const struct budget_member *m = members; m < members + n; m++) {
        if (m->limit != 0) {
            uint64_t promised = clients_when_full + share(*m, SHARE_OWN);
            watches = cb_min(watches, connection_bytes_max(s, *m, SHARE_OWN, SHARE_WATCHES, 0));
            clients = cb_min(
                clients, connection_bytes_max(s, *m, SHARE_OWN_CLIENTS, SHARE_CLIENTS, promised));
            remembered = cb_min(remembered, policy_bytes_max(s->remembered, kept, *m));
            idle_tubes = cb_min(idle_tubes, rate_bytes_max(s, kept, *m));
            connections = cb_min(connections, m->limit / CONNECTION_BYTES);
        }
    }
    /* Connections with few watches can exceed CB_ALL_WATCHES_MAX. */
    const struct budget_clients max = {clients, connections,
                                       CB_ALL_WATCHES_MAX + CB_ALL_WATCHES_MAX / 4};
    bool has_too_many = s->n_connections >= max.connections || s->watches.count >= max.watches;
    return (struct budget_kept){
        .quotas = {.watches = quota_of(s->watches, watches),
                   .remembered = quota_of(s->remembered, remembered),
                   .idle_tubes = quota_of(s->idle_tubes, idle_tubes)},
        .refuses_clients = has_too_many || s->watches.bytes >= clients,
        .client_bytes = cb_excess(clients, s->watches.bytes),
        .clients = {s->watches.bytes, s->n_connections, s->watches.count},
        .clients_max = max,
    };
}
