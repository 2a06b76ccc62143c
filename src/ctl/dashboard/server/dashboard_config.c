#include "ctl/dashboard/server/dashboard_config.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "common/sys/cb_addr.h"
#include "ctl/dashboard/server/dashboard_users.h"
#include "ctl/pki/files.h"

#define SECRET_MIN 16
#define WORD_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static void drop_suffix(char *text, const char *suffix)
{
    char *last = strrchr(text, suffix[0]);
    if (last != NULL && strcmp(last, suffix) == 0) {
        *last = '\0';
    }
}

/* Accepts only characters that need no escaping in a cookie, a header or JSON. */
static bool parse_url(struct dashboard_config *c, const char *url)
{
    bool has_tls = starts_with(url, "https://");
    if (strlen(url) > DASHBOARD_URL_MAX || (!has_tls && !starts_with(url, "http://"))) {
        return false;
    }
    const char *host = strchr(url, '/') + 2;
    const char *path = host + strspn(host, WORD_CHARS ".:[]");
    for (size_t i = 0; url + i < path; i++) {
        c->origin[i] = (char)tolower((unsigned char)url[i]);
    }
    drop_suffix(c->origin, has_tls ? ":443" : ":80");
    (void)snprintf(c->path, sizeof(c->path), "%s", path);
    drop_suffix(c->path, "/");
    return path > host && (path[0] == '\0' || path[0] == '/') && strstr(path, "//") == NULL &&
           strspn(path, WORD_CHARS "./~") == strlen(path);
}

static const char *check_header_login(const struct dashboard_config *c)
{
    struct cb_addr a;
    if (c->user_header[0] == '\0' || strspn(c->user_header, WORD_CHARS) < strlen(c->user_header)) {
        return "--user-header needs the name of a header, such as X-Forwarded-User";
    }
    bool is_unix = cb_addr_parse(&a, c->address) == CB_ADDR_OK && a.kind == CB_ADDR_UNIX;
    return is_unix || c->secret_file != NULL
               ? NULL
               : "anyone who reaches the port could set --user-header; add --secret-file, or use "
                 "--listen unix:PATH";
}

/* Returns the mistake, or NULL. */
static const char *check_options(struct dashboard_config *c)
{
    if (c->expose && (c->is_shared || c->port == 0)) {
        return "--expose needs --port, and excludes --listen and --public-url";
    }
    if (!c->is_shared) {
        bool has_login = c->users != NULL || c->user_header != NULL || c->admins != NULL ||
                         c->secret_file != NULL;
        return has_login ? "the options for a login need --listen or --public-url" : NULL;
    }
    if (c->listen != NULL && c->port != 0) {
        return "give --listen or --port, not both";
    }
    if (c->public_url != NULL && !parse_url(c, c->public_url)) {
        return "--public-url needs the form https://HOST[:PORT][/PATH]";
    }
    if ((c->users == NULL) == (c->user_header == NULL)) {
        return "a shared dashboard needs a login: give either --users or --user-header";
    }
    if (c->user_header != NULL) {
        return check_header_login(c);
    }
    return starts_with(c->origin, "https://")
               ? NULL
               : "--users would send passwords over plain HTTP; put a reverse proxy with TLS in "
                 "front, and give its address as --public-url https://HOST";
}

static bool read_secret(struct dashboard_config *c, struct cb_buf *error)
{
    struct cb_buf file = CB_BUF_NULL;
    bool is_read = files_read(c->secret_file, &file, error);
    struct cb_span text = dashboard_users_trim(cb_buf_span(&file));
    bool ok = is_read && text.len >= SECRET_MIN && text.len <= DASHBOARD_SECRET_MAX;
    for (size_t i = 0; ok && i < text.len; i++) {
        ok = isgraph(text.ptr[i]);
        c->secret[i] = (char)text.ptr[i];
    }
    if (is_read && !ok) {
        cb_buf_printf(
            error,
            "%s needs %d to %d characters without spaces; create them with 'openssl rand -hex 16'",
            c->secret_file, SECRET_MIN, DASHBOARD_SECRET_MAX);
    }
    cb_buf_fini(&file);
    return ok;
}

bool dashboard_config_load(struct dashboard_config *c, struct cb_buf *error)
{
    c->is_shared = c->listen != NULL || c->public_url != NULL;
    if (c->is_shared && c->port == 0) {
        (void)snprintf(c->address, sizeof(c->address), "%s",
                       c->listen != NULL ? c->listen : DASHBOARD_DEFAULT_LISTEN);
    } else {
        (void)snprintf(c->address, sizeof(c->address), "%s:%" PRIu64,
                       c->expose ? "0.0.0.0" : "127.0.0.1", c->port);
    }
    const char *mistake = check_options(c);
    if (mistake != NULL) {
        cb_buf_append_str(error, mistake);
        return false;
    }
    return (c->secret_file == NULL || read_secret(c, error)) &&
           (c->users == NULL || dashboard_users_check(c->users, error));
}

bool dashboard_config_is_admin(const struct dashboard_config *c, const char *name)
{
    for (const char *at = c->admins; at != NULL && *at != '\0'; at += strspn(at, ", ")) {
        size_t len = strcspn(at, ",");
        if (cb_span_eq(dashboard_users_trim(cb_span(at, len)), cb_span_str(name))) {
            return true;
        }
        at += len;
    }
    return false;
}
