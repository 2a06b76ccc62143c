/* Who a certificate stands for: its subject alternative name coolbeans://CLUSTER/ROLE/NAME.
 * With ?namespace=NS it is limited to that namespace, and an operator is then called `team`.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   false for text that is not of that form. */
#ifndef CB_COMMON_TLS_TLS_IDENTITY_H
#define CB_COMMON_TLS_TLS_IDENTITY_H

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_span.h"

#define TLS_NAME_MAX 64 /* with the NUL; X.509 bounds a common name at about that */
#define TLS_URI_MAX (2 * TLS_NAME_MAX + CB_NAMESPACE_NAME_MAX + 48)
#define TLS_TEAM "team"

/* In order: a role includes those before it, except that a proxy is no viewer. */
enum tls_role {
    TLS_ROLE_NONE, /* not of a cluster: the proxy's beanstalkd port and its clients */
    TLS_ROLE_VIEWER,
    TLS_ROLE_PROXY,
    TLS_ROLE_OPERATOR,
    TLS_ROLE_NODE,
};

struct tls_identity {
    char cluster[TLS_NAME_MAX];
    enum tls_role role;
    char name[TLS_NAME_MAX];
    char ns[CB_NAMESPACE_NAME_MAX + 1]; /* of an operator or a viewer; empty: it is not limited */
};

/* Returns whether `role` may do everything that `other` may. */
bool tls_role_includes(enum tls_role role, enum tls_role other);
const char *tls_role_name(enum tls_role role);
/* TLS_ROLE_NONE for an unknown word. */
enum tls_role tls_role_parse(struct cb_span word);

/* Sets the role and the namespace, which may be empty. Returns false if they do not go together:
 * a team needs a namespace, and only a viewer may also have one. */
CB_MUST_USE bool
tls_identity_set_role(struct tls_identity *id, struct cb_span word, struct cb_span ns);
/* Returns that word. */
const char *tls_identity_role_word(const struct tls_identity *id);

/* Letters, digits, and after the first of them also '.', '-' and '_': safe in a URI, a file name
 * and a log line. */
bool tls_name_is_valid(struct cb_span name);

CB_MUST_USE bool tls_identity_parse(struct tls_identity *out, struct cb_span uri);
void tls_identity_format(const struct tls_identity *id, char out[static TLS_URI_MAX]);

#endif
