/* The commands that bring back a member whose data directory is corrupt or incomplete. Every error
 * message about lost data ends with this advice, so that there is one procedure.
 *
 * Owns:     the advice of this process.
 * Threads:  any.
 * Errors:   none. */
#ifndef CB_COMMON_SYS_CB_RECOVERY_H
#define CB_COMMON_SYS_CB_RECOVERY_H

#include "common/sys/cb_advice.h"

/* Size of the advice with its NUL. A message buffer needs this much beside its own text. */
#define CB_RECOVERY_MAX 1024

/* Begins the health verdict of a member with another history. The tool recognizes it by this. */
#define CB_RECOVERY_OTHER_HISTORY "its history differs"
/* The same for a member that replies only over its Raft link. */
#define CB_RECOVERY_NO_GRPC "it does not reply over gRPC"

/* Sets the node that the advice is about. The strings are copied. */
void cb_recovery_set(const struct cb_advice *node, bool is_only_member);

/* Replaces the advice, for a command that is itself a step of the recovery. */
void cb_recovery_replace(const char *text);

/* Returns the advice as sentences without a final period, valid until this thread's next call. It
 * never suggests deleting the directory, which may hold the last copy of the jobs. Use it for
 * corrupt or missing data only, not for I/O errors or wrong permissions. */
const char *cb_recovery_advice(void);

/* Returns the advice for a node whose data is intact, but differs from the other members'. */
const char *cb_recovery_for_diverged(void);

/* Returns other advice for that node: `text` with the actions of cb_advice.def filled in, such as
 * "{rebuild}". The result is valid until this thread's next call. */
const char *cb_recovery_fill(const char *text);

/* The message with which a starting node fails all calls. The tool recognizes it. */
#define CB_RECOVERY_LOADING "it is loading its database"

#endif
