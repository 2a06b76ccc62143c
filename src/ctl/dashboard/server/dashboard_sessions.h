/* The sessions of a shared dashboard, and the rate limits of its users. A zeroed struct is empty.
 *
 * Owns:     nothing outside the struct, so a restart ends all sessions.
 * Threads:  one. Times are seconds of a monotonic clock. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_SESSIONS_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_SESSIONS_H

#include "ctl/dashboard/server/dashboard_users.h"

#define DASHBOARD_SESSIONS_MAX 1024    /* a further login ends the oldest session */
#define DASHBOARD_SESSION_S 43200      /* limits a session's life */
#define DASHBOARD_LOGINS_PER_S 10      /* of all users together */
#define DASHBOARD_FREE_FAILURES 3      /* limits a user's failed logins before the first delay */
#define DASHBOARD_LOGIN_DELAY_MAX_S 64 /* limits that delay, which doubles with each failure */
#define DASHBOARD_FAILURES_KEPT_S 3600 /* limits the time for which failures are remembered */
#define DASHBOARD_REQUESTS_PER_S 200   /* of one user */
/* Names share buckets by a secret hash, so a flood of invented names cannot evict a real one. */
#define DASHBOARD_BUCKETS 16384

struct dashboard_session {
    struct dashboard_account account;
    char token[33];
    uint64_t until_s;
};

struct dashboard_rate {
    uint64_t second, count;
};

struct dashboard_bucket {
    uint64_t failures, retry_s;
    struct dashboard_rate requests;
};

struct dashboard_sessions {
    uint64_t seed; /* the caller sets it to a random number */
    struct dashboard_session all[DASHBOARD_SESSIONS_MAX];
    struct dashboard_bucket buckets[DASHBOARD_BUCKETS];
    struct dashboard_rate logins;
};

/* Returns the seconds that the user must wait, or 0 if the password may be checked. The attempt
 * then counts as failed until dashboard_sessions_open, so parallel attempts gain nothing. */
uint64_t dashboard_sessions_attempt(struct dashboard_sessions *s, const char *name, uint64_t now_s);
/* Returns the new session's token. */
const char *dashboard_sessions_open(struct dashboard_sessions *s,
                                    const struct dashboard_account *account,
                                    uint64_t now_s);
/* Returns NULL if `token` is NULL, unknown or expired. Zeroing the result ends the session. */
struct dashboard_session *
dashboard_sessions_find(struct dashboard_sessions *s, const char *token, uint64_t now_s);
/* Counts a request. Returns false if the user has exceeded the rate. */
bool dashboard_sessions_count(struct dashboard_sessions *s, const char *name, uint64_t now_s);

#endif
