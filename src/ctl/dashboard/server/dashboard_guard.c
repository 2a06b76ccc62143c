#include "ctl/dashboard/server/dashboard_guard.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_span.h"
#include "common/sys/cb_random.h"

/* With any port, since a tunnel of ssh may begin at another one. */
static bool is_loopback(const char *host)
{
    const char *colon = strrchr(host, ':');
    struct cb_span name = colon != NULL ? cb_span(host, (size_t)(colon - host)) : cb_span_str(host);
    return cb_span_eq(name, cb_span_str("127.0.0.1")) || cb_span_eq(name, cb_span_str("localhost"));
}

static bool is_from_own_page(const char *host, const char *origin)
{
    static const char scheme[] = "http://";
    if (host == NULL || !is_loopback(host)) {
        return false;
    }
    return origin == NULL || (strncmp(origin, scheme, strlen(scheme)) == 0 &&
                              strcmp(origin + strlen(scheme), host) == 0);
}

/* Takes the same time however much of the token is right. */
static bool starts_with_secret(const char *given, const char *secret)
{
    size_t len = strlen(secret);
    if (strlen(given) < len) {
        return false;
    }
    volatile int difference = 0;
    for (size_t i = 0; i < len; i++) {
        difference |= given[i] ^ secret[i];
    }
    return difference == 0;
}

bool dashboard_guard_is_secret(const char *given, const char *secret)
{
    return given != NULL && strlen(given) == strlen(secret) && starts_with_secret(given, secret);
}

void dashboard_guard_init(struct dashboard_guard *g)
{
    (void)snprintf(g->prefix, sizeof(g->prefix), "/%016" PRIx64 "%016" PRIx64 "/", cb_random(),
                   cb_random());
}

const char *dashboard_guard_admit(const struct dashboard_guard *g,
                                  const char *path,
                                  const char *host,
                                  const char *origin)
{
    return is_from_own_page(host, origin) && starts_with_secret(path, g->prefix)
               ? path + DASHBOARD_PREFIX_LEN
               : NULL;
}
