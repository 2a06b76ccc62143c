#include "proxy/migrate/migrate_watch.h"

#include <inttypes.h>
#include <unistd.h>

#include "common/base/cb_math.h"
#include "common/beanstalk/beanstalk_source.h"
#include "common/sys/cb_log.h"
#include "proxy/migrate/migrate_shared.h"

/* A beanstalkd that does not reply within this time is treated as down. */
#define TIMEOUT_NS (2 * CB_NS_PER_S)
#define POLL_US 500000
#define POLLS_PER_REPORT 120

struct watch {
    struct migrate_shared *shared;
    struct beanstalk old;
    struct beanstalk_source last;
    uint64_t changed_at_s; /* beanstalkd's uptime when total-jobs was last seen to change */
    uint64_t id_base;
    bool has_probed, has_id_base;
    bool has_logged_ambiguous;
};

/* Reads the stats, after finding the highest id once for each start of beanstalkd. */
static bool read_stats(struct watch *w, struct beanstalk_source *now)
{
    if (!beanstalk_source_read(&w->old, now)) {
        return false;
    }
    if (w->has_probed && now->instance == w->last.instance) {
        return true;
    }
    w->has_id_base = beanstalk_source_find_id_base(&w->old, now, &w->id_base);
    w->has_probed = w->old.fd >= 0 && beanstalk_source_read(&w->old, now);
    return w->has_probed;
}

static void publish(struct watch *w, const struct beanstalk_source *now)
{
    struct migrate_shared *s = w->shared;
    if (now->instance != w->last.instance || now->total_jobs != w->last.total_jobs) {
        w->changed_at_s = now->total_jobs == 0 ? 0 : now->uptime_s + 1;
    }
    s->quiet_s = cb_excess(now->uptime_s, w->changed_at_s);
    s->total_jobs = now->total_jobs;
    s->jobs = beanstalk_source_jobs(now);
    s->buried = now->buried;
    s->pauses = now->instance + now->pauses;
    if (w->has_id_base) { /* applications may still have ids from before a restart */
        s->highest_id = cb_max(s->highest_id, w->id_base + now->puts);
    }
    s->knows_highest_id = w->has_id_base;
    s->source = now->id;
    w->last = *now;
}

static enum migrate_state poll_old(struct watch *w)
{
    if (!beanstalk_is_open(&w->old)) {
        /* Only a proxy knows this command. With this proxy, each relay would start another. */
        if (beanstalk_connect(&w->old, w->shared->address, TIMEOUT_NS) != NULL ||
            !beanstalk_ask(&w->old, "coolbeans-cluster")) {
            return MIGRATE_DOWN;
        }
        if (!beanstalk_said(&w->old, "UNKNOWN_COMMAND")) {
            beanstalk_close(&w->old);
            return MIGRATE_WRONG;
        }
    }
    struct beanstalk_source now;
    if (!read_stats(w, &now)) {
        return MIGRATE_DOWN;
    }
    publish(w, &now);
    return beanstalk_source_jobs(&now) > 0 ? MIGRATE_HAS_JOBS : MIGRATE_EMPTY;
}

static void log_state(const struct watch *w, enum migrate_state state)
{
    const struct beanstalk_source *old = &w->last;
    const char *from = w->shared->address;
    uint64_t quiet_s = w->shared->quiet_s;
    if (state == MIGRATE_HAS_JOBS) {
        cb_log(CB_LOG_INFO, "migrate.left",
               "from=%s ready=%" PRIu64 " reserved=%" PRIu64 " delayed=%" PRIu64 " buried=%" PRIu64
               " quiet_s=%" PRIu64 " binlog=%s",
               from, old->ready, old->reserved, old->delayed, old->buried, quiet_s,
               old->has_binlog ? "yes" : "no warning=\"stopping beanstalkd loses these jobs\"");
    } else if (state == MIGRATE_EMPTY) {
        cb_log(CB_LOG_INFO, "migrate.empty",
               "from=%s producers=%" PRIu64 " quiet_s=%" PRIu64
               " todo=\"run 'coolbeans migrate finish %s' before you stop beanstalkd\"",
               from, beanstalk_stat_number(&w->old, "current-producers"), quiet_s, from);
    } else {
        cb_log(CB_LOG_WARN, "migrate.unreached",
               "from=%s why=\"%s\" effect=\"workers get only the cluster's jobs\"", from,
               state == MIGRATE_WRONG ? "it is not a beanstalkd" : "it does not reply");
    }
}

static void log_ids_low(const struct migrate_shared *s)
{
    uint64_t left = cb_excess(s->ids_below, s->highest_id + 1);
    if (s->knows_highest_id && s->ids_source == s->source && left < BEANSTALK_IDS_LOW) {
        cb_log(CB_LOG_WARN, "migrate.ids_low",
               "from=%s left=%" PRIu64 " effect=\"beanstalkd's jobs from id %" PRIu64
               " on cannot keep their ids\" todo=\"move its producers to the proxies\"",
               s->address, left, (uint64_t)s->ids_below);
    }
}

static void log_ambiguous(struct watch *w)
{
    unsigned commands = atomic_exchange(&w->shared->ambiguous, 0);
    w->has_logged_ambiguous = commands > 0;
    if (commands > 0) {
        cb_log(CB_LOG_WARN, "migrate.ambiguous_id",
               "from=%s commands=%u reason=\"both beanstalkd and the cluster may have issued the "
               "id\" effect=\"the reply was INTERNAL_ERROR\" todo=\"run 'coolbeans migrate start "
               "%s'\"",
               w->shared->address, commands, w->shared->address);
    }
}

void *migrate_watch_run(void *shared)
{
    struct watch w = {.shared = shared, .old.fd = -1};
    for (unsigned polls = 0;; polls++) {
        bool is_due = polls % POLLS_PER_REPORT == 0;
        enum migrate_state state = poll_old(&w);
        if (atomic_exchange(&w.shared->state, state) != state || is_due) {
            log_state(&w, state);
            log_ids_low(w.shared);
        }
        if (is_due || !w.has_logged_ambiguous) {
            log_ambiguous(&w);
        }
        (void)usleep(POLL_US);
    }
    return NULL;
}
