/* What is done once, before clients are served. */
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"
#include "proxy/proxy_internal.h"

_Noreturn void proxy_die_of(const struct cb_buf *error)
{
    cb_die("coolbeans-proxy: %.*s", (int)cb_buf_len(error), (const char *)cb_buf_span(error).ptr);
}

void proxy_become_user(const char *user)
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
        cb_die("coolbeans-proxy: cannot become %s: %s; start it as root for -u", user,
               strerror(errno));
    }
}

void proxy_tell_ready(const struct proxy *p)
{
    struct cb_buf addresses = CB_BUF_NULL;
    server_addresses(p->server, &addresses);
    struct cb_span rest = cb_buf_span(&addresses);
    while (rest.len > 0) {
        size_t len = (size_t)((const uint8_t *)memchr(rest.ptr, '\n', rest.len) - rest.ptr);
        cb_log(CB_LOG_INFO, "proxy.listens", "address=\"%.*s\"", (int)len, (const char *)rest.ptr);
        rest = cb_span(rest.ptr + len + 1, rest.len - len - 1);
    }
    const char *ready = p->options->ready_file;
    int err = ready != NULL ? cb_file_replace(ready, cb_buf_span(&addresses)) : 0;
    if (err != 0) {
        cb_die("coolbeans-proxy: cannot write --ready-file %s: %s", ready, strerror(err));
    }
    cb_buf_fini(&addresses);
    cb_service_notify("READY=1");
}
