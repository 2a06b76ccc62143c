/* Divides a node's disk space and memory among the jobs, the Raft log, caches, state copies and
 * compaction. The rule behind it: workers can always reserve and delete, and an emptied queue
 * accepts puts.
 *
 * Owns:     nothing. node/core measures the sizes and enforces the results.
 * Threads:  any.
 * Errors:   none.
 * Source:   ADR 19 */
#ifndef CB_NODE_BUDGET_BUDGET_H
#define CB_NODE_BUDGET_BUDGET_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/cb_limits.h"
#include "node/jsm/jsm_limits.h"

/* A size that is unknown or has no limit. */
#define BUDGET_UNLIMITED UINT64_MAX

/* The contents of the queue. */
struct budget_queue {
    uint64_t jobs, body_bytes;
};

/* ---- memory ---- */

/* As `body_cache`: derive its size from the memory limit. */
#define BUDGET_CACHE_AUTO UINT64_MAX

/* Limits in bytes. */
struct budget_memory {
    uint64_t total;
    uint64_t jobs;          /* for budget_memory_used; puts are refused beyond it */
    uint64_t body_cache;    /* 0: all bodies stay in memory and count as `jobs` */
    uint64_t fetched;       /* bodies that were read from disk to be sent */
    uint64_t dirty;         /* changes that the database has not committed */
    uint64_t log;           /* Raft entries */
    uint64_t deferred;      /* committed entries that wait for the database */
    uint64_t overdraft;     /* further such entries, which a follower accepts only slowly */
    uint64_t pinned_log;    /* further entries, kept for a member that fetches the state */
    uint64_t sessions;      /* messages from and to all proxies, wherever they are buffered */
    uint64_t session_queue; /* requests of one proxy that are not in the log yet */
};

/* Returns the limits for a process that may use `total` bytes. */
struct budget_memory budget_plan_memory(uint64_t total, uint64_t body_cache);

/* A member's `jobs`, or 0 if it does not report that, and whether its body cache is 0. */
struct budget_member {
    uint64_t limit;
    bool keeps_bodies;
};

/* Returns the memory that a state, as one member has counted it, is charged on `member`. */
uint64_t budget_memory_used(const struct jsm_memory *state, struct budget_member member);
/* Returns the memory that connections had when the queue became full. `earlier` is the last result,
 * or 0 if that is now. */
uint64_t budget_clients_when_full(const struct jsm_memory *state, uint64_t earlier);

/* The three measures of all connections. */
struct budget_clients {
    uint64_t bytes, connections, watches;
};

/* What keeps the state that workers cannot free within a member's memory. */
struct budget_kept {
    struct jsm_lowered_limits quotas;
    bool refuses_clients;                       /* new connections and watches */
    uint64_t client_bytes;                      /* until it does */
    struct budget_clients clients, clients_max; /* it does once a measure is at its maximum */
};

/* Returns the strictest limits that any of `n` members needs. A quota is 0 while it is far from
 * being reached. `clients_when_full` is `watches.bytes` at the time when memory for puts ran out,
 * or 0. Jobs still grow after that, and must not push out the workers that could drain them. */
struct budget_kept budget_limit_kept(const struct jsm_memory *state,
                                     uint64_t clients_when_full,
                                     const struct budget_member *members,
                                     size_t n);
/* Returns true if a member whose limit for jobs is `limit` cannot take more. */
bool budget_is_memory_low(uint64_t used, uint64_t limit, bool was_low);

/* ---- disk ---- */

/* One node's disk, in bytes. */
struct budget_disk {
    uint64_t reserve;     /* --reserve-space */
    uint64_t fs_free;     /* on the file system; BUDGET_UNLIMITED if unknown */
    uint64_t map_free;    /* in LMDB's address space */
    uint64_t db_file;     /* the database's file... */
    uint64_t db_live;     /* ...the part of it that holds records... */
    uint64_t db_reusable; /* ...and the part that new records can use */
    uint64_t uncommitted; /* applied, and not yet in the database */
    uint64_t log_files;
    uint64_t queue; /* budget_queue_disk */
};

/* Returns an estimate of the disk space that the queue needs. It is 0 for an empty queue. */
uint64_t budget_queue_disk(struct budget_queue queue);
/* Returns the space available to new jobs, the reserve included, or BUDGET_UNLIMITED. */
uint64_t budget_free(const struct budget_disk *disk);
/* Returns the free space below which a member is low. A low member must gain a margin first. */
uint64_t budget_free_wanted(uint64_t reserve, uint64_t queue_bytes, bool was_low);

struct budget_log {
    uint64_t bytes;
    uint64_t pinned_bytes, pinned_disk_bytes; /* more, while a member fetches the state */
};

/* Returns the limits for the entries that the Raft log keeps. */
struct budget_log budget_log(const struct budget_disk *disk, const struct budget_memory *memory);

struct budget_extended_log {
    uint64_t memory_bytes, disk_bytes;
};

/* Returns the limits for the entire log while a leader keeps it for a member that is offline.
 * `unused` is the part of `memory->jobs` that is free. */
struct budget_extended_log budget_extended_log(const struct budget_disk *disk,
                                               const struct budget_memory *memory,
                                               uint64_t unused);

/* Returns how many changed records may wait for the next commit. LMDB copies the page of each, so
 * scattered deletes need far more disk space and memory than their own size. */
uint64_t budget_changes(const struct budget_disk *disk, const struct budget_memory *memory);

/* Returns the free space at which a copy of the state that starts now must be aborted. The database
 * cannot reuse pages while a copy is open. */
uint64_t budget_copy_floor(const struct budget_disk *disk);

/* Returns true if compaction would return enough space to be worth its writes. */
bool budget_wants_compaction(const struct budget_disk *disk);
/* Returns true if compaction would return enough space to help a member that has run out. */
bool budget_compaction_helps(const struct budget_disk *disk);
/* Returns the free space on the file system that compaction needs. */
uint64_t budget_compaction_space(const struct budget_disk *disk);

struct budget_history {
    uint64_t bytes_max; /* it leaves space for puts, and for a second copy of the database */
    bool is_low;        /* puts are about to be refused, so it must not grow */
    bool must_yield;    /* only its bytes keep a put, a compaction or a transfer from succeeding */
};

/* Returns the limits for a history of `file_bytes`. */
struct budget_history
budget_history(const struct budget_disk *disk, uint64_t file_bytes, bool is_fetching);
/* Returns the free space on the file system at which a compaction that starts now is cancelled. */
uint64_t budget_compaction_floor(const struct budget_disk *disk);

#endif
