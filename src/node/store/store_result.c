#include "node/store/store_result.h"

#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/cb_errno.h"

#define USER_MAX 64

enum store_result
store_fail(struct store_error *err, enum store_result result, const char *fmt, ...)
{
    if (err != NULL) {
        va_list ap;
        va_start(ap, fmt);
        (void)vsnprintf(err->text, sizeof(err->text), fmt, ap); /* a cut sentence is still one */
        va_end(ap);
        err->code = 0;
    }
    return result;
}

static void name_user(uid_t uid, char out[static USER_MAX])
{
    struct passwd entry;
    struct passwd *found = NULL;
    char strings[1024];
    if (getpwuid_r(uid, &entry, strings, sizeof(strings), &found) == 0 && found != NULL) {
        (void)snprintf(out, USER_MAX, "%s", found->pw_name);
    } else {
        (void)snprintf(out, USER_MAX, "%u", (unsigned)uid);
    }
}

/* Finds `path`, or its nearest parent if it is missing or out of this user's reach. */
static bool find_obstacle(const char *path, char out[static PATH_MAX], struct stat *st)
{
    (void)snprintf(out, PATH_MAX, "%s", path);
    while (stat(out, st) != 0) {
        char *slash = strrchr(out, '/');
        if (slash == NULL) {
            return false;
        }
        *slash = '\0';
    }
    return true;
}

static enum store_result
fail_denied(struct store_error *err, int code, const char *path, const char *what)
{
    char obstacle[PATH_MAX];
    char user[USER_MAX];
    char owner[USER_MAX];
    struct stat st;
    name_user(geteuid(), user);
    if (!find_obstacle(path, obstacle, &st) || st.st_uid == geteuid()) {
        return store_fail(err, STORE_DENIED,
                          "%s: cannot %s: %s. Give user %s read and write access to it", path, what,
                          strerror(code), user);
    }
    name_user(st.st_uid, owner);
    return store_fail(err, STORE_DENIED,
                      "%s: cannot %s: %s. %s belongs to user %s, but this process runs as user %s. "
                      "If it is part of the data directory, run 'chown -R %s %s'",
                      path, what, strerror(code), obstacle, owner, user, user, obstacle);
}

enum store_result
store_fail_errno(struct store_error *err, int code, const char *path, const char *what)
{
    if (code == EACCES || code == EPERM) {
        return fail_denied(err, code, path, what);
    }
    enum store_result result = code == ENOSPC || code == EDQUOT ? STORE_FULL : STORE_IO;
    (void)store_fail(err, result, "%s: cannot %s: %s", path, what, strerror(code));
    if (err != NULL) {
        err->code = code;
    }
    return result;
}

void store_die(enum store_result result, const struct store_error *err)
{
    if (result == STORE_CORRUPT) {
        cb_die("%s. %s", err->text, cb_recovery_advice());
    }
    if (result == STORE_DENIED || result == STORE_NEWER_FORMAT) {
        cb_die("%s", err->text);
    }
    cb_die("%s: %s, then start the node again", err->text, cb_errno_advice(err->code));
}
