/* What can be learnt of a cluster: members are asked, and proxies have told their leader.
 *
 * Owns:     the lists of proxies, the policies and the tubes.
 * Does not: judge anything.
 * Threads:  one; gathering blocks.
 * Errors:   none. A number is 0 when its process is down, or too old to tell it. */
#ifndef CB_CTL_CMD_HEALTH_DOCTOR_FACTS_H
#define CB_CTL_CMD_HEALTH_DOCTOR_FACTS_H

#include "common/wire/wire_cluster.h"
#include "ctl/client/ctl_installed.h"
#include "ctl/client/ctl_policies.h"
#include "ctl/client/ctl_status.h"
#include "ctl/client/ctl_targets.h"
#include "ctl/jobs/ctl_history.h"
#include "ctl/jobs/ctl_schedules.h"
#include "ctl/jobs/ctl_tubes.h"
#include "ctl/jobs/ctl_usage.h"

/* Beyond what `coolbeans status` knows. The numbers are counters of Cluster.Status. */
struct doctor_member {
    const char *unresolved; /* why its host name has no address here; NULL: it has one */
    uint64_t log_writes, log_write_mean_us;
    uint64_t log_write_recent_us;
    uint64_t descriptors, descriptors_limit;
    uint64_t memory_bytes, memory_limit_bytes;
    uint64_t body_cache;
    uint64_t certificate_expires_s, certificate_renew_by_s;
    uint64_t scrub_damaged_segments;
    uint64_t files_deleted;
    uint64_t replaced_bytes;
    uint64_t remembered_puts;
    uint64_t remembered_puts_limit;
    uint64_t watches, watches_limit, idle_tubes, idle_tubes_limit;
    uint64_t clients_refused, namespaces_refused;
    bool has_limits; /* it has reported the next two */
    uint64_t configured_max_jobs, configured_max_bytes;
};

struct doctor_facts {
    uint64_t now_s; /* Unix time */
    struct ctl_status status;
    struct doctor_member members[CB_CLUSTER_NODES_MAX]; /* in the order of status.members */
    struct wire_proxy *proxies;
    uint32_t n_proxies;
    struct wire_watch *locked_out;
    uint32_t n_locked_out;
    struct wire_watch *stranded; /* proxies that reach a member, but cannot use the leader */
    uint32_t n_stranded;
    struct ctl_policies policies;   /* empty if they cannot be read */
    struct ctl_tubes tubes;         /* the same */
    struct ctl_schedules schedules; /* the same */
    bool warns_of_tubes;            /* the caller may set it */
    uint64_t forgotten_puts;        /* by all policies together */
    bool is_forgetting;             /* that number rose while it was watched */
    struct ctl_largest largest;
    struct ctl_history_survey history; /* empty unless the caller fills it */
    struct cb_trust own_trust;         /* of this tool's identity */
    struct ctl_certificate own_certificate;
};

/* `given_nodes` is the value of --nodes, or NULL. */
void doctor_facts_gather(struct doctor_facts *f,
                         const struct ctl_targets *t,
                         const char *given_nodes);
void doctor_facts_fini(struct doctor_facts *f);
bool doctor_is_stranded(const struct doctor_facts *f, const char *proxy_name);

/* Returns the subject of advice about a proxy, from the fields that it has reported. */
struct cb_advice
doctor_proxy_subject(const struct doctor_facts *f, const char *host, const char *installation);

/* Its name, or its address while nobody has told a name. */
static inline const char *doctor_name_of(const struct ctl_member *m)
{
    return m->name[0] != '\0' ? m->name : m->grpc;
}

#define DOCTOR_LABEL_MAX (CB_ADDRESS_MAX + CB_NODE_NAME_MAX + 2)

/* "HOST/ADDRESS", since the proxies of all hosts may listen at the same loopback address. */
static inline const char *
doctor_label(const char *host, const char *address, char out[static DOCTOR_LABEL_MAX])
{
    (void)snprintf(out, DOCTOR_LABEL_MAX, "%s%s%s", host, host[0] != '\0' ? "/" : "", address);
    return out;
}

static inline const char *doctor_label_of(const struct wire_proxy *p,
                                          char out[static DOCTOR_LABEL_MAX])
{
    return doctor_label(p->host, p->address, out);
}

#endif
