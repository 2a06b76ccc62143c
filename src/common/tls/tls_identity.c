#include "common/tls/tls_identity.h"

#include <ctype.h>
#include <stdio.h>

#define SCHEME "coolbeans://"

bool tls_role_includes(enum tls_role role, enum tls_role other)
{
    return role >= other && (role != TLS_ROLE_PROXY || other != TLS_ROLE_VIEWER);
}

const char *tls_role_name(enum tls_role role)
{
    static const char *const names[] = {"none", "viewer", "proxy", "operator", "node"};
    return names[role];
}

enum tls_role tls_role_parse(struct cb_span word)
{
    for (enum tls_role role = TLS_ROLE_VIEWER; role <= TLS_ROLE_NODE; role++) {
        if (cb_span_eq(word, cb_span_str(tls_role_name(role)))) {
            return role;
        }
    }
    return TLS_ROLE_NONE;
}

bool tls_name_is_valid(struct cb_span name)
{
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.ptr[i];
        bool is_alphanumeric = c < 128 && isalnum(c);
        if (!is_alphanumeric && (i == 0 || (c != '.' && c != '-' && c != '_'))) {
            return false;
        }
    }
    return name.len > 0 && name.len < TLS_NAME_MAX;
}

/* Takes what stands before the next slash, and the slash, off `rest`. Empty without one. */
static struct cb_span take_segment(struct cb_span *rest)
{
    const uint8_t *slash = memchr(rest->ptr, '/', rest->len);
    if (slash == NULL) {
        return CB_SPAN_NULL;
    }
    struct cb_span segment = cb_span(rest->ptr, (size_t)(slash - rest->ptr));
    *rest = cb_span(slash + 1, rest->len - segment.len - 1);
    return segment;
}

bool tls_identity_parse(struct tls_identity *out, struct cb_span uri)
{
    size_t skip = strlen(SCHEME);
    if (uri.len < skip || memcmp(uri.ptr, SCHEME, skip) != 0) {
        return false;
    }
    struct cb_span rest = cb_span(uri.ptr + skip, uri.len - skip);
    struct cb_span cluster = take_segment(&rest);
    enum tls_role role = tls_role_parse(take_segment(&rest));
    if (!tls_name_is_valid(cluster) || role == TLS_ROLE_NONE || !tls_name_is_valid(rest)) {
        return false;
    }
    *out = (struct tls_identity){.role = role};
    memcpy(out->cluster, cluster.ptr, cluster.len);
    memcpy(out->name, rest.ptr, rest.len);
    return true;
}

void tls_identity_format(const struct tls_identity *id, char out[static TLS_URI_MAX])
{
    (void)snprintf(out, TLS_URI_MAX, SCHEME "%s/%s/%s", id->cluster, tls_role_name(id->role),
                   id->name);
}
