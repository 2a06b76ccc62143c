/* A disk for the log, in memory: what was called durable outlives the process, of the rest a crash
 * keeps some.
 *
 * Each call that changes something is a step. At one that the test chooses the process dies, before
 * the step or behind it, or the step is refused; so a test goes through all of them.
 * Owns:     the files. Threads: one; `work` runs in a step of its own. */
#ifndef CB_TESTS_SUPPORT_FAKE_LOG_DISK_H
#define CB_TESTS_SUPPORT_FAKE_LOG_DISK_H

#include "common/base/cb_list.h"
#include "common/base/cb_rng.h"
#include "node/log/log_disk.h"
#include "node/log/log_record.h"

/* When things happen: `run(arg)` after `ns`, or `drop(arg)` when the process has ended. */
struct fake_log_clock {
    void *ctx;
    void (*at)(void *ctx, uint64_t ns, void (*run)(void *arg), void (*drop)(void *arg), void *arg);
    uint64_t (*write_ns)(void *ctx, size_t len);
};

struct fake_log_disk {
    struct log_disk base;
    struct fake_log_clock clock;
    struct cb_rng rng;
    struct cb_list files;   /* struct log_file */
    struct cb_list changes; /* of names, not synced yet */
    struct cb_list writes;  /* under way */
    uint64_t steps;
    /* What a test sets. */
    uint64_t die_at;    /* the step; 0: never */
    bool die_behind;    /* what it does is done */
    uint64_t refuse_at; /* the step; 0: never */
    int refuse_with;
    bool is_full;                      /* whatever needs room is refused */
    uint64_t (*free_bytes)(void *ctx); /* a larger file is refused; NULL: no limit */
    void *free_ctx;
    bool is_vote_shared;  /* with a copy of its file, as on xfs: to overwrite it needs room */
    bool is_stalled;      /* writes do not end */
    int broken;           /* != 0: whatever changes something fails with it */
    unsigned crash_keeps; /* per mille: of a write under way; of those not kept some are torn */
    uint64_t torn;        /* so many were */
    bool is_dead;
    unsigned crash_forgets; /* per mille: that the last confirmed write is lost as well */
    /* Told of what is durable from now on, `is_now` by a call that waited for it, and of the end of
     * a process, with no bytes; NULL: nobody. */
    void (*written)(void *ctx, struct cb_span bytes, bool is_now);
    void *written_ctx;
    /* The last confirmed write, and a byte that has changed by itself. */
    struct log_file *last_file, *rotten;
    uint64_t last_at, rotten_at;
    uint8_t was;
};

void fake_log_disk_init(struct fake_log_disk *d, uint64_t seed, const struct fake_log_clock *clock);
void fake_log_disk_fini(struct fake_log_disk *d);
/* The process is gone: what was under way is kept, torn or lost. */
void fake_log_disk_crash(struct fake_log_disk *d);
/* log_record_read for those who judge the log: it looks at the checksum itself, since the reader is
 * under test too. */
bool fake_log_record_read(struct cb_span bytes, struct log_record *out, size_t *size);
/* A bit of the log's record `seq` changes. False: there is no such record. */
bool fake_log_disk_rot(struct fake_log_disk *d, uint64_t seq);
/* And changes back. */
void fake_log_disk_mend(struct fake_log_disk *d);
/* Puts a file there, whole. */
void fake_log_disk_put(struct fake_log_disk *d, const char *name, struct cb_span bytes);
/* Replaces the files of `to`, on which no process runs, with copies of those of `from`. */
void fake_log_disk_copy(struct fake_log_disk *to, const struct fake_log_disk *from);
size_t fake_log_disk_count(const struct fake_log_disk *d);
/* Returns the size of all files. */
uint64_t fake_log_disk_bytes(const struct fake_log_disk *d);

#endif
