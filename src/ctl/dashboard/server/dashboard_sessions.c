#include "ctl/dashboard/server/dashboard_sessions.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/sys/cb_random.h"
#include "ctl/dashboard/server/dashboard_guard.h"

static struct dashboard_bucket *bucket_of(struct dashboard_sessions *s, const char *name)
{
    return &s->buckets[cb_hash_seeded(name, strlen(name), s->seed) % DASHBOARD_BUCKETS];
}

static bool is_within(struct dashboard_rate *rate, uint64_t limit, uint64_t now_s)
{
    if (rate->second != now_s) {
        *rate = (struct dashboard_rate){.second = now_s};
    }
    return ++rate->count <= limit;
}

uint64_t dashboard_sessions_attempt(struct dashboard_sessions *s, const char *name, uint64_t now_s)
{
    struct dashboard_bucket *b = bucket_of(s, name);
    if (now_s < b->retry_s) {
        return b->retry_s - now_s;
    }
    if (!is_within(&s->logins, DASHBOARD_LOGINS_PER_S, now_s)) {
        return 1;
    }
    b->failures = now_s - b->retry_s < DASHBOARD_FAILURES_KEPT_S ? b->failures + 1 : 1;
    b->retry_s = now_s;
    if (b->failures >= DASHBOARD_FREE_FAILURES) {
        uint64_t doublings = cb_min(b->failures - DASHBOARD_FREE_FAILURES, 32);
        b->retry_s += cb_min(UINT64_C(2) << doublings, DASHBOARD_LOGIN_DELAY_MAX_S);
    }
    return 0;
}

const char *dashboard_sessions_open(struct dashboard_sessions *s,
                                    const struct dashboard_account *account,
                                    uint64_t now_s)
{
    struct dashboard_bucket *b = bucket_of(s, account->name);
    struct dashboard_session *oldest = &s->all[0];
    b->failures = b->retry_s = 0;
    for (size_t i = 1; i < DASHBOARD_SESSIONS_MAX; i++) {
        oldest = s->all[i].until_s < oldest->until_s ? &s->all[i] : oldest;
    }
    *oldest =
        (struct dashboard_session){.account = *account, .until_s = now_s + DASHBOARD_SESSION_S};
    (void)snprintf(oldest->token, sizeof(oldest->token), "%016" PRIx64 "%016" PRIx64, cb_random(),
                   cb_random());
    return oldest->token;
}

struct dashboard_session *
dashboard_sessions_find(struct dashboard_sessions *s, const char *token, uint64_t now_s)
{
    for (size_t i = 0; i < DASHBOARD_SESSIONS_MAX; i++) {
        if (now_s < s->all[i].until_s && dashboard_guard_is_secret(token, s->all[i].token)) {
            return &s->all[i];
        }
    }
    return NULL;
}

bool dashboard_sessions_count(struct dashboard_sessions *s, const char *name, uint64_t now_s)
{
    return is_within(&bucket_of(s, name)->requests, DASHBOARD_REQUESTS_PER_S, now_s);
}
