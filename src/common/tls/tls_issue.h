/* A cluster's private CA, and the certificates that it signs. Keys are ECDSA on P-256.
 *
 * Owns:     nothing; all is PEM text, appended to the caller's buffers.
 * Threads:  any.
 * Errors:   false when the text is not what it should be. */
#ifndef CB_COMMON_TLS_TLS_ISSUE_H
#define CB_COMMON_TLS_TLS_ISSUE_H

#include "common/tls/tls.h"

/* In unix time. */
struct tls_validity {
    uint64_t from_s;
    uint64_t until_s;
};

/* A new CA: its key, then its certificate. */
void tls_issue_ca(const char *cluster, struct tls_validity validity, struct cb_buf *out);

/* A new key, its certificate, and the certificate of `ca`: one file that is enough for tls_open.
 * `host`, a name or an IP address, may be NULL; it is there for the gRPC clients of others, which
 * compare it with what they have dialled. */
CB_MUST_USE bool tls_issue(struct cb_span ca,
                           const struct tls_identity *id,
                           const char *host,
                           struct tls_validity validity,
                           struct cb_buf *out);

/* Appends a revocation list of `ca` that revokes every certificate of these holders. */
CB_MUST_USE bool tls_issue_list(
    struct cb_span ca, const char *const *names, size_t count, uint64_t now_s, struct cb_buf *out);
/* Returns whether `text` has a revocation list, and no other PEM block. */
bool tls_issue_is_list(struct cb_span text);
/* Adds the lists in `other` to the text `identity`, if they revoke something new and a CA in
 * `identity` or `more_cas` has signed them. Returns false if `other` has no list, or one that is
 * corrupt or of another CA. */
bool tls_issue_merge_lists(struct cb_buf *identity, struct cb_span other, struct cb_span more_cas);
/* Returns whether `identity` has a list of one of its own CAs that revokes the name. */
bool tls_issue_revokes(struct cb_span identity, const char *name);

/* Whether the last certificate of `a`, which tls_issue makes the CA's, is among those of `b`. */
bool tls_issue_shares_ca(struct cb_span a, struct cb_span b);
/* Returns the period of the first certificate in `pem`, or zeros if there is none. */
struct tls_validity tls_issue_validity(struct cb_span pem);
/* When the first certificate in `pem` expires; 0: there is none. */
uint64_t tls_issue_expires_s(struct cb_span pem);

#endif
