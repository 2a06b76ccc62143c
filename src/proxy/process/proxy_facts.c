#include "proxy/process/proxy_facts.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/sys/cb_random.h"

#define BINLOG_MAX_SIZE 10485760 /* the value that beanstalkd reports without a binlog */

void proxy_facts_init(struct proxy_facts *p, const struct cb_clock *clock)
{
    p->clock = clock;
    p->started_ns = cb_clock_boottime_ns(clock);
    (void)snprintf(p->id, sizeof p->id, "%016" PRIx64, cb_random());
    if (uname(&p->uname) != 0) {
        cb_die("coolbeans-proxy: cannot read the host name: %s", strerror(errno));
    }
}

static uint64_t microseconds(struct timeval t)
{
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_usec;
}

void proxy_facts_fill(const struct proxy_facts *p, struct bs_stats *out)
{
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_SELF, &usage); /* cannot fail for SELF */
    out->pid = (uint64_t)getpid();
    out->rusage_utime_us = microseconds(usage.ru_utime);
    out->rusage_stime_us = microseconds(usage.ru_stime);
    out->uptime_s = (cb_clock_boottime_ns(p->clock) - p->started_ns) / CB_NS_PER_S;
    out->binlog_max_size = BINLOG_MAX_SIZE;
    out->id = p->id;
    out->hostname = p->uname.nodename;
    out->os = p->uname.version;
    out->platform = p->uname.machine;
}
