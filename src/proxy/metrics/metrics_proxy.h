/* A proxy's page for Prometheus.
 *
 * Owns:     nothing.
 * Threads:  the loop's.
 * Errors:   none. */
#ifndef CB_PROXY_METRICS_METRICS_PROXY_H
#define CB_PROXY_METRICS_METRICS_PROXY_H

#include "proxy/engine/engine_report.h"
#include "proxy/server/server.h"

void metrics_proxy(const char *name,
                   const struct engine_report *engine,
                   const struct server_counters *server,
                   struct cb_buf *out);

#endif
