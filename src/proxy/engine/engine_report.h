/* What the engine has to tell operators. None of it changes what a client is answered.
 *
 * Owns:     nothing.
 * Threads:  the engine's.
 * Errors:   none. */
#ifndef CB_PROXY_ENGINE_ENGINE_REPORT_H
#define CB_PROXY_ENGINE_ENGINE_REPORT_H

#include "common/base/cb_limits.h"
#include "common/metrics/histogram.h"
#include "proxy/protocol/bs_word.h"

struct engine;

/* Of one kind of command, since the start. */
struct engine_tally {
    uint64_t answers[BS_REPLY_COUNT];
    struct histogram times; /* from taking the whole command to knowing its answer */
};

/* A namespace that has a listener, or has had a client in this process. At the limit, one without
 * clients is forgotten. */
struct engine_namespace {
    struct engine_namespace *next;
    char name[CB_NAMESPACE_NAME_MAX + 1];
    uint64_t hash;         /* of the name */
    uint64_t open_request; /* its first NAMESPACE_OPEN in this session; 0: none */
    uint64_t used_ns;
    uint32_t clients;
    uint32_t limited_clients; /* those that count for max-clients */
    uint64_t puts_end_ns;     /* when the accepted puts would end if they came at put-rate */
    uint64_t accepted, refused, forbidden, puts_refused;
    uint64_t commands[BS_COUNTER_COUNT];
};

struct engine_report {
    bool is_attached;
    bool is_draining;
    bool deletes_early;
    uint32_t clients;
    uint32_t requests; /* that are not known to be applied */
    uint64_t request_bytes;
    uint64_t errors_dropped;
    const struct engine_tally *commands;       /* by enum bs_op; borrowed */
    const struct engine_namespace *namespaces; /* a list; borrowed */
};

struct engine_report engine_report(const struct engine *e);
/* Notes each delete that has had its reply but is not known to be applied. To be called before the
 * requests are given up. */
void engine_report_early_deletes(const struct engine *e);
/* True for a configured address that is no member's, and where none answers under another name. */
bool engine_is_stale_address(const struct engine *e, const char *address);
/* ToNode.profile: it goes with the next message, and again to each new leader. Copied. */
void engine_set_profile(struct engine *e, struct cb_span profile);

#endif
