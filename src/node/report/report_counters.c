/* The table in report_counters.def, and those that the replica, the link and the proposer have. */
#include "node/report/report.h"

#include "common/base/cb_math.h"
#include "common/metrics/process.h"
#include "common/rpc/rpc.h"
#include "common/sys/cb_sync.h"
#include "common/tls/tls.h"
#include "node/datadir/replaced.h"
#include "node/history/history.h"
#include "node/link/link.h"
#include "node/service/service.h"
#include "node/upkeep/upkeep_scrub.h"

static void count(struct wire_status *out, const char *name, uint64_t value)
{
    *wire_status_add_counter(out) = (struct wire_status_counter){cb_span_str(name), value};
}

static void count_replica(struct replica *replica, struct wire_status *out)
{
    struct replica_status s;
    replica_status(replica, &s);
#define X(name, what) count(out, "replica_" #name, s.counters.name);
    REPLICA_COUNTERS(X)
#undef X
    count(out, "log_last_index", s.last_index);
    count(out, "log_last_term", s.appended.term);
    count(out, "members_index",
          replica_members_are_committed(replica) ? replica_members_index(replica) : 0);
}

static void count_link(const struct link_counters *l, struct wire_status *out)
{
#define X(name, what) count(out, "link_" #name, l->name);
    LINK_COUNTERS(X)
#undef X
#define X(name, what, todo) count(out, "link_refused_" #name, l->refused_##name);
    LINK_REFUSALS(X)
#undef X
}

static void count_proposer(const struct proposer_counters *p, struct wire_status *out)
{
#define X(name, what) count(out, "proposer_" #name, p->name);
    PROPOSER_COUNTERS(X)
#undef X
}

static uint64_t count_jobs(const struct jsm *machine)
{
    struct jsm_view v;
    jsm_read_stats(machine, &v);
    return v.ready + v.reserved + v.delayed + v.buried;
}

void report_counters(const struct report *r, struct wire_status *out)
{
    const struct jsm *machine = core_machine(r->core);
    struct process_use memory = process_memory();
    struct process_use descriptors = process_descriptors();
    struct upkeep_scrub_view scrub;
    struct store_usage db;
    uint64_t lease_member;
    uint64_t now_ns = proposer_clock_tell(core_proposer(r->core)).now_ns;
    uint64_t lease_ns = jsm_read_lease(machine, now_ns, &lease_member);
    store_usage(r->dir->store, &db);
    upkeep_scrub_view(r->scrub, &scrub);
    if (r->replica != NULL) {
        count_replica(r->replica, out);
        count_link(r->link, out);
    }
    count_proposer(proposer_counters_get(core_proposer(r->core)), out);
#define COUNTER(name, when, value)                                                                 \
    if (when) {                                                                                    \
        count(out, #name, value);                                                                  \
    }
#include "node/report/report_counters.def"
#undef COUNTER
}
