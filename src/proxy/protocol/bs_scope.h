/* The namespace of a client, and the commands that it may send (ADR 32).
 *
 * Owns:    the table of permissions.
 * Threads: any. */
#ifndef CB_PROXY_PROTOCOL_BS_SCOPE_H
#define CB_PROXY_PROTOCOL_BS_SCOPE_H

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "proxy/protocol/bs_word.h"

/* Begins the URI by which a client's certificate names its scope. */
#define BS_SCOPE_SCHEME "coolbeans-namespace:"

enum bs_may { BS_MAY_PUT = 1, BS_MAY_WORK = 2, BS_MAY_READ = 4, BS_MAY_ALL = 7 };

/* A zeroed scope is that of an ordinary listener. */
struct bs_scope {
    char name[CB_NAMESPACE_NAME_MAX + 1]; /* empty with a `may`: a certificate must supply it */
    uint8_t may;                          /* bits of enum bs_may */
    uint32_t clients_max; /* of the namespace on this proxy; 0: no limit of its own */
    uint32_t put_rate;    /* the same for puts per second */
};

/* These return false for invalid text. Permissions are written like "put+read". */
CB_MUST_USE bool bs_scope_set_name(struct bs_scope *s, struct cb_span name);
CB_MUST_USE bool bs_scope_set_may(struct bs_scope *s, struct cb_span text);
/* Narrows a listener's scope by what follows BS_SCOPE_SCHEME in a certificate: "shop" or
 * "shop?may=put". Returns why the client must be refused, or NULL. */
const char *bs_scope_narrow(struct bs_scope *s, struct cb_span text);
bool bs_scope_allows(unsigned may, enum bs_op op);

#endif
