/* The credentials of a process: its certificate and key, and the CAs that it trusts.
 *
 * Owns:     what was read from the files; they are read again by tls_reload and tls_poll.
 * Threads:  the loop's.
 * Errors:   one sentence in `error`, which names the file. */
#ifndef CB_COMMON_TLS_TLS_H
#define CB_COMMON_TLS_TLS_H

#include <stdint.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_trust.h"
#include "common/tls/tls_identity.h"

#define TLS_DAY_S UINT64_C(86400)
#define TLS_EXPIRY_WARNING_S (30 * TLS_DAY_S)
#define TLS_FILE_MAX (1024 * 1024) /* Debian's whole list of public CAs is a fifth of it */

/* The steps by which a running cluster goes over to TLS. Neighbouring ones work together. */
enum tls_mode {
    TLS_MODE_ALLOW,   /* accepts both, connects without TLS */
    TLS_MODE_PREFER,  /* accepts both, connects with TLS */
    TLS_MODE_REQUIRE, /* TLS only */
};

/* As the operator wrote it. Files are PEM. `ca` may also hold revocation lists in PEM or DER.
 * So may `cert`, except with TLS_ROLE_NONE. */
struct tls_config {
    const char *cert; /* the certificate, then any intermediate ones; NULL: no TLS */
    const char *key;  /* NULL: it is in the file `cert` */
    /* NULL: the self-signed certificates in the file `cert`, or else its last one. But with
     * TLS_ROLE_NONE: clients need no certificate. */
    const char *ca;
    const char *mode;    /* "allow", "prefer" or "require"; NULL: "require" */
    struct cb_span text; /* if not empty, it is taken for what is in the file `cert` */
};

struct tls;

/* The certificate must be valid now and have `role` or a higher one. With TLS_ROLE_NONE any that
 * fits the key will do. `*out` becomes NULL when `config` asks for no TLS. */
CB_MUST_USE bool tls_open(struct tls **out,
                          const struct tls_config *config,
                          enum tls_role role,
                          struct cb_buf *error);
/* After its streams. `t` may be NULL. */
void tls_close(struct tls *t);

/* Connections made from now on use what `config` names. A failure changes nothing, except that new
 * revocation lists are added. `t` may be NULL: to turn TLS on or off is such a failure. */
CB_MUST_USE bool tls_reload(struct tls *t, const struct tls_config *config, struct cb_buf *error);
/* Reloads the files once they have changed and two calls in a row found the same content. Call it
 * once a second. An invalid replacement is logged once and retried. `t` may be NULL. */
void tls_poll(struct tls *t);
/* Returns why tls_poll rejects the present files, or "". `t` may be NULL. */
const char *tls_rejection(const struct tls *t);
/* Grows with each reload. */
uint64_t tls_generation(const struct tls *t);

/* Whether connections that this process makes are encrypted. `t` may be NULL. */
bool tls_is_spoken(const struct tls *t);
/* Returns the mode in effect, as in --tls-mode, or "" if `t` is NULL. */
const char *tls_mode_text(const struct tls *t);
const struct tls_identity *tls_identity(const struct tls *t);
/* Returns all zeros if `t` is NULL. */
struct cb_trust tls_trust(const struct tls *t);

/* Unix time at which the certificate, or one that vouches for it, expires. 0 when `t` is NULL. */
uint64_t tls_expires_s(const struct tls *t);
/* Returns the Unix time from which to warn about that expiry; 0 when `t` is NULL. */
uint64_t tls_renew_by_s(const struct tls *t);
/* Returns the Unix time at which the first CA of its chain expires; 0 with TLS_ROLE_NONE. */
uint64_t tls_ca_expires_s(const struct tls *t);
/* Returns that time for one certificate: when a quarter of its lifetime is left, but at most 30
 * days. Tools that renew automatically do so earlier, with a third left. */
uint64_t tls_renewal_time_s(uint64_t not_before_s, uint64_t not_after_s);
/* Logs what an operator must not forget: an expiry that is near, a mode that lets anybody in. May
 * be called as often as convenient: it speaks once a day. */
void tls_remind(struct tls *t, uint64_t now_s);

#endif
