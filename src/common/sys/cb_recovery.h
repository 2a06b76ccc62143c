/* The commands that bring back a member whose data directory is corrupt or incomplete. Every error
 * message about lost data ends with this advice, so that there is one procedure.
 *
 * Owns:     the advice of this process.
 * Threads:  any.
 * Errors:   none. */
#ifndef CB_COMMON_SYS_CB_RECOVERY_H
#define CB_COMMON_SYS_CB_RECOVERY_H

#include <stdbool.h>

/* Size of the advice with its NUL. A message buffer needs this much beside its own text. */
#define CB_RECOVERY_MAX 1024

struct cb_recovery_member {
    const char *name;
    const char *address; /* HOST:PORT of its gRPC port */
    const char *data_dir;
    const char *peer; /* HOST:PORT of another member; NULL: none is known */
    bool is_only_member;
};

/* Sets the values that the advice uses. The strings are copied. */
void cb_recovery_set(const struct cb_recovery_member *member);

/* Replaces the advice, for a command that is itself a step of the recovery. */
void cb_recovery_replace(const char *text);

/* Returns the advice as sentences without a final period, valid until this thread's next call. It
 * never suggests deleting the directory, which may hold the last copy of the jobs. Use it for
 * corrupt or missing data only, not for I/O errors or wrong permissions. */
const char *cb_recovery_advice(void);

#endif
