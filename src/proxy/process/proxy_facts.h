/* The fields of `stats` that describe this process.
 *
 * Owns:     the strings that proxy_facts_fill lends.
 * Threads:  the loop's.
 * Errors:   an unreadable host name is fatal. */
#ifndef CB_PROXY_PROCESS_PROXY_FACTS_H
#define CB_PROXY_PROCESS_PROXY_FACTS_H

#include "common/sys/cb_clock.h"
#include "proxy/protocol/bs_yaml.h"
#include <sys/utsname.h>

struct proxy_facts {
    const struct cb_clock *clock;
    struct utsname uname;
    uint64_t started_ns;
    char id[17];
};

void proxy_facts_init(struct proxy_facts *p, const struct cb_clock *clock);
/* Sets those fields of `out`, and keeps the others. */
void proxy_facts_fill(const struct proxy_facts *p, struct bs_stats *out);

#endif
