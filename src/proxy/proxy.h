/* The proxy as a whole: its parts, wired together on one loop.
 *
 * Owns:     everything below src/proxy for the life of the process.
 * Threads:  the main thread; gRPC has its own.
 * Errors:   what the environment refuses at start, and a newer proxy of the same name, end the
 *           process with a sentence. */
#ifndef CB_PROXY_PROXY_H
#define CB_PROXY_PROXY_H

#include "proxy/options/proxy_options.h"

/* For --check-config: whether the files that the options name will do. */
CB_MUST_USE bool proxy_check(const struct proxy_options *options, struct cb_buf *error);

/* Returns after SIGTERM or SIGINT, when the clients' connections are closed in the cluster too; or
 * after SIGUSR2, when they are handed over. */
void proxy_run(struct proxy_options *options);

#endif
