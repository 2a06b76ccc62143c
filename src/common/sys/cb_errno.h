/* Classifies the errno of a failed operation on a file.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   none. */
#ifndef CB_COMMON_SYS_CB_ERRNO_H
#define CB_COMMON_SYS_CB_ERRNO_H

/* Returns whether the process lacked descriptors or memory, so that a retry may succeed. */
bool cb_errno_is_shortage(int code);
/* Returns whether the error proves that the file does not exist. */
bool cb_errno_is_absence(int code);
/* Returns whether the file does not exist, or its path leads nowhere for this user. A sound host
 * returns these errors, and returns them every time. */
bool cb_errno_is_unreachable(int code);
/* Returns what the operator should do, as a clause. It names the disk only if `code` points to it.
 */
const char *cb_errno_advice(int code);

#endif
