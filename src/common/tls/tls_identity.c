#include "common/tls/tls_identity.h"

#include <ctype.h>
#include <stdio.h>

#include "common/base/cb_namespace.h"

#define SCHEME "coolbeans://"
#define QUERY "?namespace="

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

bool tls_identity_set_role(struct tls_identity *id, struct cb_span word, struct cb_span ns)
{
    bool is_team = cb_span_eq(word, cb_span_str(TLS_TEAM));
    id->role = is_team ? TLS_ROLE_OPERATOR : tls_role_parse(word);
    if (ns.len == 0) {
        id->ns[0] = '\0';
        return id->role != TLS_ROLE_NONE && !is_team;
    }
    if (!cb_namespace_is_valid(ns) || !(is_team || id->role == TLS_ROLE_VIEWER)) {
        return false;
    }
    *(char *)mempcpy(id->ns, ns.ptr, ns.len) = '\0';
    return true;
}

const char *tls_identity_role_word(const struct tls_identity *id)
{
    return id->role == TLS_ROLE_OPERATOR && id->ns[0] != '\0' ? TLS_TEAM : tls_role_name(id->role);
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

bool tls_identity_parse(struct tls_identity *out, struct cb_span uri)
{
    size_t skip = strlen(SCHEME);
    if (!cb_span_starts_with(uri, SCHEME)) {
        return false;
    }
    struct cb_span rest = cb_span(uri.ptr + skip, uri.len - skip);
    struct cb_span cluster = cb_span_cut(&rest, '/');
    struct cb_span word = cb_span_cut(&rest, '/');
    struct cb_span ns = CB_SPAN_NULL;
    const uint8_t *query = memmem(rest.ptr, rest.len, QUERY, strlen(QUERY));
    if (query != NULL) {
        size_t name_len = (size_t)(query - rest.ptr);
        ns = cb_span(query + strlen(QUERY), rest.len - name_len - strlen(QUERY));
        rest.len = name_len;
    }
    struct tls_identity id = {0};
    if (!tls_name_is_valid(cluster) || !tls_name_is_valid(rest) || (query != NULL && ns.len == 0) ||
        !tls_identity_set_role(&id, word, ns)) {
        return false;
    }
    *out = id;
    memcpy(out->cluster, cluster.ptr, cluster.len);
    memcpy(out->name, rest.ptr, rest.len);
    return true;
}

void tls_identity_format(const struct tls_identity *id, char out[static TLS_URI_MAX])
{
    (void)snprintf(out, TLS_URI_MAX, SCHEME "%s/%s/%s%s%s", id->cluster, tls_identity_role_word(id),
                   id->name, id->ns[0] != '\0' ? QUERY : "", id->ns);
}
