#include "common/beanstalk/beanstalk_source.h"

#include <inttypes.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"

/* A pause of 73 to 92 years marks a held tube. The usual values for "forever" (2^31 - 1, 100 years,
 * 2^32 - 1) are outside this range. */
#define HOLD_S UINT64_C(2300000000)
#define HELD_PAUSE_MAX_S UINT64_C(600000000)

static uint64_t hash_stat(const struct beanstalk *p, const char *key, uint64_t seed)
{
    char value[CB_ADDRESS_MAX];
    beanstalk_stat(p, key, value, sizeof(value));
    return cb_hash_seeded(value, strlen(value), seed);
}

bool beanstalk_source_read(struct beanstalk *p, struct beanstalk_source *out)
{
    if (!beanstalk_ask(p, "stats") || !beanstalk_expect(p, "OK")) {
        return false;
    }
    /* The host in the address is not used: it differs between a proxy and the tool. */
    const char *colon = strrchr(p->address, ':');
    const char *port = colon != NULL ? colon : p->address;
    *out = (struct beanstalk_source){
        .id = hash_stat(p, "hostname", cb_hash(port, strlen(port))) | 1,
        .instance = hash_stat(p, "id", beanstalk_stat_number(p, "pid")),
        .has_binlog = beanstalk_stat_number(p, "binlog-current-index") != 0,
        .uptime_s = beanstalk_stat_number(p, "uptime"),
        .ready = beanstalk_stat_number(p, "current-jobs-ready"),
        .reserved = beanstalk_stat_number(p, "current-jobs-reserved"),
        .delayed = beanstalk_stat_number(p, "current-jobs-delayed"),
        .buried = beanstalk_stat_number(p, "current-jobs-buried"),
        .total_jobs = beanstalk_stat_number(p, "total-jobs"),
        .puts = beanstalk_stat_number(p, "cmd-put"),
        .deletes = beanstalk_stat_number(p, "cmd-delete"),
        .pauses = beanstalk_stat_number(p, "cmd-pause-tube"),
    };
    return true;
}

bool beanstalk_source_delete_probes(struct beanstalk *p)
{
    bool ok = beanstalk_ask(p, "use " BEANSTALK_OWN_TUBE) && beanstalk_expect(p, "USING");
    while (ok && (ok = beanstalk_ask(p, "peek-delayed")) && beanstalk_said(p, "FOUND")) {
        ok = beanstalk_ask(p, "delete %" PRIu64, beanstalk_number(p));
    }
    return ok && beanstalk_ask(p, "use default");
}

bool beanstalk_source_find_id_base(struct beanstalk *p,
                                   const struct beanstalk_source *s,
                                   uint64_t *base)
{
    *base = 0;
    if (!s->has_binlog) {
        return true;
    }
    if (!beanstalk_ask(p, "use " BEANSTALK_OWN_TUBE) || !beanstalk_expect(p, "USING") ||
        !beanstalk_ask(p, "put 0 %" PRIu64 " 1 0\r\n", HOLD_S)) {
        return false;
    }
    bool is_inserted = beanstalk_said(p, "INSERTED");
    *base = cb_excess(beanstalk_number(p), s->puts + 1);
    return beanstalk_source_delete_probes(p) && is_inserted;
}

uint32_t beanstalk_hold_seconds(uint64_t left_s)
{
    return (uint32_t)(HOLD_S + cb_min(left_s, HELD_PAUSE_MAX_S));
}

bool beanstalk_is_held(const struct beanstalk *p)
{
    uint64_t pause_s = beanstalk_stat_number(p, "pause");
    return pause_s >= HOLD_S && pause_s <= HOLD_S + HELD_PAUSE_MAX_S;
}

uint64_t beanstalk_pause_left_s(const struct beanstalk *p)
{
    return cb_excess(beanstalk_stat_number(p, "pause-time-left"),
                     beanstalk_is_held(p) ? HOLD_S : 0);
}
