/* What is done once, before clients are served. */
#include "proxy/process/proxy_start.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"

void proxy_start_become_user(const char *user)
{
    if (user == NULL) {
        return;
    }
    errno = 0;
    const struct passwd *pw = getpwnam(user);
    if (pw == NULL) {
        cb_die("coolbeans-proxy: -u %s: there is no such user", user);
    }
    if (initgroups(user, pw->pw_gid) != 0 || setgid(pw->pw_gid) != 0 || setuid(pw->pw_uid) != 0) {
        cb_die("coolbeans-proxy: cannot switch to user %s: %s; start it as root for -u", user,
               strerror(errno));
    }
}

void proxy_start_announce(struct cb_span addresses, const char *ready)
{
    struct cb_span rest = addresses;
    while (rest.len > 0) {
        size_t len = (size_t)((const uint8_t *)memchr(rest.ptr, '\n', rest.len) - rest.ptr);
        cb_log(CB_LOG_INFO, "proxy.listens", "address=\"%.*s\"", (int)len, (const char *)rest.ptr);
        rest = cb_span(rest.ptr + len + 1, rest.len - len - 1);
    }
    int err = ready != NULL ? cb_file_replace(ready, addresses) : 0;
    if (err != 0) {
        cb_die("coolbeans-proxy: cannot write --ready-file %s: %s", ready, strerror(err));
    }
    cb_service_notify("READY=1");
}

void proxy_start_update_ready_file(struct cb_span addresses, const char *ready)
{
    int err = ready != NULL ? cb_file_replace(ready, addresses) : 0;
    if (err != 0) {
        cb_log(CB_LOG_WARN, "proxy.ready_file", "file=\"%s\" err=\"%s\"", ready, strerror(err));
    }
}
