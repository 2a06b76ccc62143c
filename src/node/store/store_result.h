/* How calls of the store end, and the sentence that goes with it.
 * Threads: any. */
#ifndef CB_NODE_STORE_STORE_RESULT_H
#define CB_NODE_STORE_STORE_RESULT_H

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/sys/cb_recovery.h"

enum store_result {
    STORE_OK,
    STORE_NOT_FOUND,
    STORE_MORE,           /* internal to a reader: bytes are missing; no call of store.h gives it */
    STORE_STOPPED,        /* the caller's own function said so */
    STORE_LOCKED,         /* another process has the directory */
    STORE_WRONG_IDENTITY, /* the directory belongs to another node or cluster */
    STORE_NEWER_FORMAT,   /* needs a later version of coolbeans, or of LMDB */
    STORE_CORRUPT,        /* what lies on disk is not what was written */
    STORE_BAD_DUMP,       /* a dump that is cut short, damaged, or not one */
    STORE_FULL,           /* no room on the disk, or in the map */
    STORE_MAP_FULL,       /* internal to a commit: the latter; no call of store.h gives it */
    STORE_DENIED,         /* this user may not read or write a file */
    STORE_IO,             /* any other refusal of the system */
};

#define STORE_ERROR_MAX (512 + CB_RECOVERY_MAX)

struct store_error {
    char text[STORE_ERROR_MAX]; /* one line, no newline; set unless STORE_OK */
    int code;                   /* the errno that caused it, or 0 */
};

/* Writes the sentence and returns `result`. `err` may be NULL. */
enum store_result
store_fail(struct store_error *err, enum store_result result, const char *fmt, ...) CB_PRINTF(3, 4);

/* Reports the errno `code` of an operation on `path` as STORE_FULL, STORE_DENIED or STORE_IO.
 * `what` completes "cannot ...". */
enum store_result
store_fail_errno(struct store_error *err, int code, const char *path, const char *what);

/* Ends the process with the error and the advice that fits `result`. */
[[noreturn]] void store_die(enum store_result result, const struct store_error *err);

/* Whose directory a store is. */
struct store_identity {
    char node[CB_STORE_IDENTITY_MAX + 1];
    char cluster[CB_STORE_IDENTITY_MAX + 1];
};

#endif
