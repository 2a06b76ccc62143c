/* The hosts of a listing of workers: those with recent runs in the leader's order, then the others.
 *
 * Owns:     nothing outside the struct. Zeroed, it is unknown.
 * Threads:  one. */
#ifndef CB_CTL_JOBS_CTL_HOSTS_H
#define CB_CTL_JOBS_CTL_HOSTS_H

#include <jansson.h>

#include "common/wire/wire_workers.h"

struct ctl_host {
    char name[CB_PEER_MAX + 1];
    uint64_t workers; /* that are connected and listed */
    uint64_t runs, failures, minute_runs, minute_failures;
};

struct ctl_hosts {
    struct ctl_host rows[WIRE_HOST_ROWS_MAX];
    uint32_t n;
    uint32_t window_s; /* 0: the leader is of 0.9.0, which does not count runs by host */
    bool is_incomplete;
};

/* Takes the hosts of the first page, and counts the workers of each page. */
void ctl_hosts_add_page(struct ctl_hosts *h, const struct wire_worker_page *page);
/* Sets "hosts", which is null if they are unknown, "hosts_window_ms" and "hosts_incomplete". */
void ctl_hosts_set_json(json_t *object, const struct ctl_hosts *h);

#endif
