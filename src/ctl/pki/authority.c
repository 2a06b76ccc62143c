#include "ctl/pki/authority.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_config_text.h"
#include "common/sys/cb_file.h"
#include "common/tls/tls_issue.h"
#include "ctl/pki/files.h"

#define NODE_PORT 11301 /* raft has the next one, HTTP the one after that */
#define HOLDERS "holders.conf"
#define REVOKED "revoked"

/* --- who holds a certificate --- */

static bool take_name(char out[static TLS_NAME_MAX], struct cb_span name, struct cb_buf *error)
{
    if (!tls_name_is_valid(name)) {
        return CB_FAIL(error,
                       "'%.*s' is not a valid name; use up to %d letters, digits, and after the "
                       "first also '.', '-' or '_'",
                       (int)name.len, (const char *)name.ptr, TLS_NAME_MAX - 1);
    }
    memcpy(out, name.ptr, name.len);
    out[name.len] = '\0';
    return true;
}

bool authority_name(struct authority *a, const char *cluster, struct cb_buf *error)
{
    return take_name(a->cluster, cb_span_str(cluster), error);
}

static const char *role_word(const struct holder *h)
{
    struct tls_identity id = {.role = h->role};
    memcpy(id.ns, h->ns, sizeof id.ns);
    return h->role == TLS_ROLE_NONE ? REVOKED : tls_identity_role_word(&id);
}

static bool parse_node(struct holder *h, const char *text, struct cb_buf *error)
{
    const char *equals = strchr(text, '=');
    struct cb_addr *at = &h->address;
    if (equals == NULL ||
        (cb_addr_from_host(at, equals + 1, NODE_PORT) != CB_ADDR_OK &&
         cb_addr_parse(at, equals + 1) != CB_ADDR_OK) ||
        at->port == 0 || at->port > UINT16_MAX - 2 || cb_addr_is_wildcard(at)) {
        return CB_FAIL(
            error,
            "'%s': a node is NAME=HOST or NAME=HOST:PORT, with the address that other hosts use",
            text);
    }
    return take_name(h->name, cb_span(text, (size_t)(equals - text)), error);
}

const struct holder *authority_find(const struct authority *a, const char *name)
{
    for (size_t i = 0; i < a->count; i++) {
        if (strcmp(a->holders[i].name, name) == 0) {
            return &a->holders[i];
        }
    }
    return NULL;
}

static const struct holder *store(struct authority *a, const struct holder *h)
{
    const struct holder *known = authority_find(a, h->name);
    size_t at = known != NULL ? (size_t)(known - a->holders) : a->count++;
    a->holders = cb_realloc(a->holders, a->count * sizeof *h);
    a->holders[at] = *h;
    return &a->holders[at];
}

static bool refuse_revoked(const struct holder *h, struct cb_buf *error)
{
    return CB_FAIL(error, "%s is revoked: create a bundle with another name", h->name);
}

const struct holder *authority_add(struct authority *a,
                                   const struct tls_identity *rights,
                                   const char *text,
                                   struct cb_buf *error)
{
    enum tls_role role = rights->role;
    struct holder h = {.role = role};
    memcpy(h.ns, rights->ns, sizeof h.ns);
    if (role == TLS_ROLE_NODE ? !parse_node(&h, text, error)
                              : !take_name(h.name, cb_span_str(text), error)) {
        return NULL;
    }
    const struct holder *known = authority_find(a, h.name);
    if (known != NULL && known->role == TLS_ROLE_NONE) {
        (void)refuse_revoked(known, error);
        return NULL;
    }
    if (known != NULL && (a->is_new || known->role != role || strcmp(known->ns, h.ns) != 0)) {
        cb_buf_printf(error, "the %s %s already exists: choose another name", role_word(known),
                      h.name);
        return NULL;
    }
    return store(a, &h);
}

bool authority_revoke(struct authority *a, const char *name, struct cb_buf *error)
{
    struct holder h = {.role = TLS_ROLE_NONE};
    return take_name(h.name, cb_span_str(name), error) && store(a, &h) != NULL;
}

bool authority_has_node(const struct authority *a)
{
    for (size_t i = 0; i < a->count; i++) {
        if (a->holders[i].role == TLS_ROLE_NODE) {
            return true;
        }
    }
    return false;
}

/* --- the directory --- */

static bool
put(const struct authority *a, const char *name, struct cb_span text, struct cb_buf *error)
{
    mode_t mode = strcmp(name, "ca.crt") == 0 || strcmp(name, AUTHORITY_LIST) == 0 ? 0644 : 0600;
    return files_write(files_path("%s/%s", a->dir, name).text, text, mode, FILES_OWN_GROUP, error);
}

static bool
get(const struct authority *a, const char *name, struct cb_buf *to, struct cb_buf *error)
{
    return files_read(files_path("%s/%s", a->dir, name).text, to, error);
}

/* Valid since yesterday, for hosts whose clocks are behind. */
static struct tls_validity lasting(uint64_t days)
{
    uint64_t now = (uint64_t)time(NULL);
    return (struct tls_validity){.from_s = now - TLS_DAY_S, .until_s = now + days * TLS_DAY_S};
}

static bool lock(const struct authority *a, struct cb_buf *error)
{
    int fd = open(a->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX) != 0) {
        return CB_FAIL(error, "cannot open %s: %s", a->dir, strerror(errno));
    }
    return true;
}

bool authority_create(struct authority *a, struct cb_buf *error)
{
    if ((errno = cb_file_make_dir(a->dir, 0700)) != 0) {
        return CB_FAIL(error, "cannot create %s: %s", a->dir, strerror(errno));
    }
    if (!lock(a, error)) {
        return false;
    }
    if (cb_file_exists(files_path("%s/ca.key", a->dir).text)) {
        return CB_FAIL(error, "%s has a CA already: see 'coolbeans cluster bundle', or give --dir",
                       a->dir);
    }
    tls_issue_ca(a->cluster, lasting(AUTHORITY_DAYS), &a->ca);
    return true;
}

bool authority_commit(const struct authority *a, struct cb_buf *error)
{
    static const char marker[] = "-----BEGIN CERTIFICATE";
    struct cb_span pem = cb_buf_span(&a->ca);
    CB_ASSERT(pem.len > 0);
    const uint8_t *cert = memmem(pem.ptr, pem.len, marker, strlen(marker));
    size_t key_len = (size_t)(cert - pem.ptr);
    return put(a, "ca.crt", cb_span(cert, pem.len - key_len), error) &&
           put(a, "ca.key", cb_span(pem.ptr, key_len), error);
}

static bool take_line(struct authority *a, const struct cb_config_text *t, struct cb_buf *error)
{
    if (t->error == NULL && t->value != NULL) {
        /* A holder with a namespace is NAMESPACE/NAME, which earlier releases refuse to renew. */
        struct tls_identity rights = {0};
        const char *slash = strchr(t->value, '/');
        struct cb_span ns = cb_span(t->value, slash != NULL ? (size_t)(slash - t->value) : 0);
        if (tls_identity_set_role(&rights, cb_span_str(t->key), ns)) {
            return authority_add(a, &rights, t->value + ns.len + (ns.len > 0), error) != NULL;
        }
        if (strcmp(t->key, "cluster") == 0) {
            return authority_name(a, t->value, error);
        }
        if (strcmp(t->key, REVOKED) == 0) {
            return authority_revoke(a, t->value, error);
        }
    }
    return CB_FAIL(
        error,
        "expected cluster, node, proxy, operator, team, viewer or revoked, then '=' and a name");
}

static bool parse_holders(struct authority *a, char *text, struct cb_buf *error)
{
    struct cb_config_text t;
    for (cb_config_text_init(&t, text); cb_config_text_next(&t);) {
        if (!take_line(a, &t, error)) {
            return CB_FAIL(error, " (%s/" HOLDERS ", line %u)", a->dir, t.line);
        }
    }
    if (a->cluster[0] == '\0' || !authority_has_node(a)) {
        return CB_FAIL(error, "%s/" HOLDERS " must name the cluster and a node", a->dir);
    }
    return true;
}

bool authority_open(struct authority *a, struct cb_buf *error)
{
    struct cb_buf text = CB_BUF_NULL;
    bool ok = lock(a, error) && get(a, "ca.key", &a->ca, error) &&
              get(a, "ca.crt", &a->ca, error) && get(a, HOLDERS, &text, error);
    if (ok) {
        cb_buf_append(&text, "", 1);
        ok = parse_holders(a, (char *)text.base, error);
    } else {
        cb_buf_append_str(error, "; --dir is the directory that 'coolbeans cluster new' created. "
                                 "If it is lost, see \"Changing the CA\" in operations/tls.md");
    }
    cb_buf_fini(&text);
    return ok;
}

static void append_address(struct cb_buf *out, const struct cb_addr *address)
{
    char text[CB_ADDRESS_MAX];
    cb_addr_format(address, text);
    cb_buf_append_str(out, text);
}

bool authority_save(const struct authority *a, struct cb_buf *error)
{
    struct cb_buf text = CB_BUF_NULL;
    cb_buf_printf(&text,
                  "# 'coolbeans cluster renew' creates bundles for these holders. Revoke those "
                  "that are gone,\n# and keep the revoked names.\n"
                  "cluster = %s\n",
                  a->cluster);
    for (const struct holder *h = a->holders; h < a->holders + a->count; h++) {
        cb_buf_printf(&text, "%s = %s%s%s", role_word(h), h->ns, h->ns[0] != '\0' ? "/" : "",
                      h->name);
        if (h->role == TLS_ROLE_NODE) {
            cb_buf_append_str(&text, "=");
            append_address(&text, &h->address);
        }
        cb_buf_append_str(&text, "\n");
    }
    bool ok = put(a, HOLDERS, cb_buf_span(&text), error);
    cb_buf_fini(&text);
    return ok;
}

void authority_fini(struct authority *a)
{
    cb_buf_fini(&a->ca);
    cb_free(a->holders);
}

/* --- bundles --- */

static bool are_at_one_address(const struct holder *a, const struct holder *b)
{
    return a->address.port == b->address.port && strcmp(a->address.host, b->address.host) == 0;
}

/* The list may still have nodes that were replaced: those at a later one's address, and the oldest
 * when there are more than a cluster can have. */
static bool is_current_node(const struct authority *a, const struct holder *h)
{
    size_t later = 0;
    for (const struct holder *other = h + 1; other < a->holders + a->count; other++) {
        if (are_at_one_address(h, other)) {
            return false;
        }
        later += other->role == TLS_ROLE_NODE;
    }
    return h->role == TLS_ROLE_NODE && later < CB_CLUSTER_NODES_MAX;
}

/* A line with all nodes except `but`, which may be NULL. False: there are none, and no line. */
static bool
list_nodes(const struct authority *a, const char *key, const struct holder *but, struct cb_buf *out)
{
    size_t listed = 0;
    for (const struct holder *h = a->holders; h < a->holders + a->count; h++) {
        if (h == but || !is_current_node(a, h)) {
            continue;
        }
        if (listed++ == 0) {
            cb_buf_printf(out, "%s = ", key);
        } else {
            cb_buf_append_str(out, ",");
        }
        if (strcmp(key, "cluster") == 0) {
            cb_buf_printf(out, "%s=", h->name);
        }
        append_address(out, &h->address);
    }
    cb_buf_append_str(out, listed > 0 ? "\n" : "");
    return listed > 0;
}

static void describe_node(const struct authority *a, const struct holder *h, struct cb_buf *out)
{
    /* On all addresses: the one that the others dial may be a router's. */
    const struct cb_addr all = {.kind = CB_ADDR_IPV6, .host = "::", .port = h->address.port};
    cb_buf_printf(out, "name = %s\naddress = ", h->name);
    append_address(out, &h->address);
    cb_buf_append_str(out, "\n");
    if (a->is_new || !list_nodes(a, "join", h, out)) {
        (void)list_nodes(a, "cluster", NULL, out);
    }
    cb_buf_append_str(out, "listen = ");
    append_address(out, cb_addr_is_loopback(&h->address) ? &h->address : &all);
    cb_buf_printf(out, "\nhttp = 127.0.0.1:%d\n", h->address.port + 2);
}

/* Appends the revocation list, unless no name is revoked. */
static bool append_list(const struct authority *a, struct cb_buf *out)
{
    const char **names = cb_calloc(a->count, sizeof *names);
    size_t n = 0;
    for (const struct holder *h = a->holders; h < a->holders + a->count; h++) {
        if (h->role == TLS_ROLE_NONE) {
            names[n++] = h->name;
        }
    }
    bool ok = n == 0 || tls_issue_list(cb_buf_span(&a->ca), names, n, (uint64_t)time(NULL), out);
    cb_free(names);
    return ok;
}

static bool refuse_ca(const struct authority *a, struct cb_buf *error)
{
    return CB_FAIL(error,
                   "ca.key and ca.crt in %s are corrupt, expired or do not match; "
                   "if no backup is valid, see \"Changing the CA\" in operations/tls.md",
                   a->dir);
}

bool authority_issue_list(const struct authority *a, struct cb_buf *error)
{
    struct cb_buf text = CB_BUF_NULL;
    bool ok = append_list(a, &text) ? put(a, AUTHORITY_LIST, cb_buf_span(&text), error)
                                    : refuse_ca(a, error);
    cb_buf_fini(&text);
    return ok;
}

static bool append_part(const struct authority *a,
                        const struct holder *h,
                        enum tls_role role,
                        struct tls_validity validity,
                        struct cb_buf *out)
{
    struct tls_identity id = {.role = role};
    memcpy(id.cluster, a->cluster, sizeof id.cluster);
    memcpy(id.name, h->name, sizeof id.name);
    memcpy(id.ns, h->ns, sizeof id.ns);
    cb_buf_printf(out, "[%s]\n", tls_role_name(role));
    if (role == TLS_ROLE_NODE) {
        describe_node(a, h, out);
    } else {
        (void)list_nodes(a, "nodes", NULL, out);
    }
    const char *host = role == TLS_ROLE_NODE ? h->address.host : NULL;
    return tls_issue(cb_buf_span(&a->ca), &id, host, validity, out) && append_list(a, out);
}

static void tell(const struct authority *a, const struct holder *h, time_t until)
{
    char date[32];
    struct tm tm;
    (void)strftime(date, sizeof date, "%Y-%m-%d", gmtime_r(&until, &tm));
    printf("%s/%s.bundle: %s%s%s%s, valid until %s\n", a->dir, h->name, role_word(h),
           h->role == TLS_ROLE_NODE ? " and proxy on "
           : h->ns[0] != '\0'       ? " in the namespace "
                                    : "",
           h->address.host, h->ns, date);
}

uint64_t authority_issued_days(const struct authority *a, const struct holder *h)
{
    struct cb_buf text = CB_BUF_NULL;
    struct tls_validity v = {0};
    if (cb_file_read_default(files_path("%s/%s.bundle", a->dir, h->name).text, TLS_FILE_MAX,
                             &text)) {
        v = tls_issue_validity(cb_buf_span(&text));
    }
    cb_buf_fini(&text);
    return cb_excess(v.until_s, v.from_s + TLS_DAY_S) / TLS_DAY_S; /* the reverse of `lasting` */
}

bool authority_issue(struct authority *a,
                     const struct holder *h,
                     uint64_t days,
                     struct cb_buf *error)
{
    if (h->role == TLS_ROLE_NONE) {
        return refuse_revoked(h, error);
    }
    struct cb_buf text = CB_BUF_NULL;
    struct tls_validity validity = lasting(days);
    uint64_t ca_until_s = tls_issue_expires_s(cb_buf_span(&a->ca));
    if (ca_until_s < validity.until_s) {
        validity.until_s = ca_until_s;
        a->has_shortened = true;
    }
    cb_buf_printf(&text,
                  "# For 'coolbeans install'. Keep it secret: it gives access to the cluster %s.\n",
                  a->cluster);
    bool ok = ca_until_s > (uint64_t)time(NULL) && append_part(a, h, h->role, validity, &text);
    if (h->role == TLS_ROLE_NODE) { /* its host also runs a proxy, and the command line */
        ok = ok && append_part(a, h, TLS_ROLE_PROXY, validity, &text) &&
             append_part(a, h, TLS_ROLE_OPERATOR, validity, &text);
    }
    cb_buf_append_str(&text, "[end]\n");
    ok = ok ? put(a, files_path("%s.bundle", h->name).text, cb_buf_span(&text), error)
            : refuse_ca(a, error);
    if (ok) {
        tell(a, h, (time_t)validity.until_s);
    }
    cb_buf_fini(&text);
    return ok;
}
