/* Who may use the dashboard, and so read and delete every job. A random token in the path keeps out
 * the machine's other users; the headers Host and Origin keep out other pages in the same browser.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   without random numbers the process ends. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_GUARD_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_GUARD_H

#define DASHBOARD_PREFIX_LEN 34

struct dashboard_guard {
    char prefix[DASHBOARD_PREFIX_LEN + 1]; /* of every path: 128 bits in hex, between slashes */
};

void dashboard_guard_init(struct dashboard_guard *g);
/* What follows the prefix in `path`; NULL: refused. A header that is missing is NULL. */
const char *dashboard_guard_admit(const struct dashboard_guard *g,
                                  const char *path,
                                  const char *host,
                                  const char *origin);
/* Compares in constant time. `given` may be NULL. */
bool dashboard_guard_is_secret(const char *given, const char *secret);

#endif
