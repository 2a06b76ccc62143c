/* A connection to a proxy, in the beanstalkd protocol.
 *
 * Owns:     the socket, which is opened by the first command and again after a failure.
 * Threads:  one; calls block up to the timeout.
 * Errors:   false with one line in `error`; the connection is closed then. */
#ifndef CB_CTL_JOBS_CTL_PROXY_H
#define CB_CTL_JOBS_CTL_PROXY_H

#include <stdio.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

/* The owner sets the first three and zeroes the rest. */
struct ctl_proxy {
    char address[CB_ADDRESS_MAX];
    uint64_t timeout_ns;
    struct cb_buf *error;
    FILE *socket;
    char line[256];     /* of the last reply, without CR LF */
    struct cb_buf body; /* of the last reply that had one */
};

void ctl_proxy_close(struct ctl_proxy *p);

/* Whole commands, at most CB_CLIENT_PIPELINE_MAX before their replies are read. */
CB_MUST_USE bool ctl_proxy_send(struct ctl_proxy *p, struct cb_span commands);
CB_MUST_USE bool ctl_proxy_read(struct ctl_proxy *p);
/* Sends one line, to which it adds CR LF, and reads the reply. */
CB_MUST_USE bool ctl_proxy_ask(struct ctl_proxy *p, const char *format, ...) CB_PRINTF(2, 3);

/* The last reply begins with this word. */
bool ctl_proxy_said(const struct ctl_proxy *p, const char *word);
/* The same, and any other reply is a failure. */
CB_MUST_USE bool ctl_proxy_expect(struct ctl_proxy *p, const char *word);
/* The number at the end of the last reply's line. */
uint64_t ctl_proxy_number(const struct ctl_proxy *p);
/* A value of the last reply to stats or its like, without quotes; empty when there is none. */
void ctl_proxy_stat(const struct ctl_proxy *p, const char *key, char *out, size_t size);
uint64_t ctl_proxy_stat_number(const struct ctl_proxy *p, const char *key);

#endif
