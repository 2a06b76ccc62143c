/* The state that the watch thread and the relays of a migration share.
 *
 * Owns:     nothing.
 * Threads:  any; every member is atomic, or constant after the start.
 * Errors:   none. */
#ifndef CB_PROXY_MIGRATE_MIGRATE_SHARED_H
#define CB_PROXY_MIGRATE_MIGRATE_SHARED_H

#include <stdatomic.h>
#include <stdint.h>

/* Limits the watch lists that get a group. Other workers poll beanstalkd every second. */
#define MIGRATE_GROUPS 4096

enum migrate_state {
    MIGRATE_UNSEEN,
    MIGRATE_DOWN,
    MIGRATE_WRONG, /* the server is not a beanstalkd */
    MIGRATE_HAS_JOBS,
    MIGRATE_EMPTY,
};

/* The workers that watch the same tubes. */
struct migrate_group {
    _Atomic uint64_t key; /* 0: unused */
    atomic_uint waiting;
    atomic_bool is_clusters_turn;
};

struct migrate_shared {
    const char *address;
    int drain_fd; /* becomes readable when the proxy stops */
    atomic_bool is_stopping;
    _Atomic uint32_t job_size_max;

    /* Written by the watch. The values stay as they are while beanstalkd is down. */
    _Atomic enum migrate_state state;
    _Atomic uint64_t source; /* 0: beanstalkd has never replied */
    _Atomic uint64_t jobs, buried, total_jobs, quiet_s;
    _Atomic uint64_t pauses; /* changes whenever a tube is paused or resumed */
    _Atomic uint64_t highest_id;
    atomic_bool knows_highest_id;

    /* Written by the relays. */
    _Atomic uint64_t ids_from, ids_below; /* the ids that the cluster reserves for ids_source */
    _Atomic uint64_t ids_source;          /* written last */
    atomic_uint ambiguous;                /* refused commands that the watch has not logged yet */
    struct migrate_group groups[MIGRATE_GROUPS];
};

#endif
