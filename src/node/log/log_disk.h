/* What the log asks of a disk: a folder of files. log_uv.h makes the real one, tests and the
 * simulator their own.
 *
 * A file is known by its name until it is open; open ones are renamed and removed without being
 * closed. What is called durable has survived any crash from then on.
 * Threads:  `write`, `after` and `work` are called on the loop, and answer there, never from within
 *           the call. All others wait for the disk: they are called before the loop runs, or from
 *           within `run` of `work`.
 * Errors:   an errno; ENOSPC stands for every kind of full disk. */
#ifndef CB_NODE_LOG_LOG_DISK_H
#define CB_NODE_LOG_LOG_DISK_H

#include <stdatomic.h>
#include <stdint.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_span.h"
#include "common/metrics/histogram.h"
#include "common/metrics/recent_mean.h"

#define LOG_NAME_MAX 40
/* Limits one write of zeros, which an append may have to wait for. */
#define LOG_ZEROS_MAX (256 * CB_KIB)

struct log_disk;
struct log_file;

/* The caller's until `done`. */
struct log_write {
    struct log_file *file;
    uint64_t offset;
    struct cb_span bytes; /* whole blocks, in memory that is aligned like them */
    void (*done)(struct log_write *w, int error);
    uint64_t begun_ns; /* the disk's own */
};

struct log_disk_ops {
    int (*list)(struct log_disk *d, void (*fn)(void *ctx, const char *name), void *ctx);
    /* The whole file; zeros at its end may be left out. */
    int (*read)(struct log_disk *d, const char *name, struct cb_buf *out);
    /* Of `size` zeros, so that a later write needs no room. Unless `step` is 0, they are written
     * and synced in pieces of that size, so that a later write changes no metadata either;
     * `needs_file` ends that early. Appears under its name durably and whole, or not at all.
     * Never replaces a file. */
    int (*create)(
        struct log_disk *d, const char *name, size_t size, size_t step, struct log_file **out);
    int (*open)(struct log_disk *d, const char *name, struct log_file **out, size_t *size);
    void (*close)(struct log_disk *d, struct log_file *f);
    int (*write_now)(struct log_disk *d, struct log_file *f, uint64_t offset, struct cb_span bytes);
    int (*rename)(struct log_disk *d, const char *from, const char *to);
    int (*remove)(struct log_disk *d, const char *name);
    /* Makes what was renamed and removed durable. */
    int (*sync)(struct log_disk *d);

    /* Durable when done; several may be under way, and end in any order. */
    void (*write)(struct log_disk *d, struct log_write *w);
    void (*after)(struct log_disk *d, unsigned ms, void (*fn)(void *arg), void *arg);
    void (*work)(struct log_disk *d, void (*run)(void *arg), void (*done)(void *arg), void *arg);

    /* Returns an unpredictable number other than 0. NULL: the log uses a constant. */
    uint64_t (*random)(struct log_disk *d);
    /* Appends why access to `name` was denied, and the command that fixes it. May be NULL. */
    void (*explain_denial)(struct log_disk *d, const char *name, struct cb_buf *out);
    /* Returns true if a start would not find that file, which is open as `f` unless that is NULL.
     * Called on the loop. Only log_has_deleted_files needs it. */
    bool (*is_deleted)(struct log_disk *d, const char *name, const struct log_file *f);
};

/* Lies at the beginning of what implements it. */
struct log_disk {
    const struct log_disk_ops *ops;
    struct histogram write_times; /* until each `write` was durable; only a real disk counts */
    struct recent_mean recent_writes;
    atomic_bool needs_file; /* set by the log: appends are about to wait for `create` */
};

#endif
