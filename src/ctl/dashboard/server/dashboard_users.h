/* An htpasswd file. It is read at each use, so a change takes effect at once.
 *
 * Owns:     nothing.
 * Threads:  any. Checking a password takes milliseconds or more.
 * Errors:   false with one line in `error`, which never contains a hash. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_USERS_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_USERS_H

#include "common/base/cb_buf.h"

#define DASHBOARD_NAME_MAX 128
#define DASHBOARD_HASH_MAX 255

struct dashboard_account {
    char name[DASHBOARD_NAME_MAX + 1];
    char hash[DASHBOARD_HASH_MAX + 1];
};

/* Returns the text without the white space around it. */
struct cb_span dashboard_users_trim(struct cb_span text);
/* Returns whether it is UTF-8 of a valid length, without control characters. */
bool dashboard_users_is_name(struct cb_span name);
/* Fails unless the file has a valid user, and logs an invalid line. Call it before the others. */
CB_MUST_USE bool dashboard_users_check(const char *path, struct cb_buf *error);
/* Returns whether the password is that of `account->name`, and then sets `account->hash`. */
bool dashboard_users_verify(const char *path,
                            struct dashboard_account *account,
                            const char *password);
bool dashboard_users_has_name(const char *path, const char *name);
/* Returns whether the file still has this name with this hash. */
bool dashboard_users_has(const char *path, const struct dashboard_account *account);

#endif
