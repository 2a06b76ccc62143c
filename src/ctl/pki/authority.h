/* The directory of a cluster's CA: ca.key, ca.crt, the list holders.conf, NAME.bundle for each
 * holder of a certificate, and revoked.crl once a holder is revoked.
 *
 * Owns:     the directory, which stays locked until the process ends.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_PKI_AUTHORITY_H
#define CB_CTL_PKI_AUTHORITY_H

#include "common/sys/cb_addr.h"
#include "common/tls/tls.h"

#define AUTHORITY_DAYS 7300 /* to change a CA is work on every host */
#define AUTHORITY_LIST "revoked.crl"

struct holder {
    enum tls_role role; /* TLS_ROLE_NONE: the name is revoked */
    char name[TLS_NAME_MAX];
    char ns[CB_NAMESPACE_NAME_MAX + 1]; /* as in struct tls_identity */
    struct cb_addr address;             /* of a node */
};

/* Zeroed by the caller, who sets `dir`. */
struct authority {
    const char *dir;
    char cluster[TLS_NAME_MAX];
    struct cb_buf ca;
    bool is_new;        /* its nodes are to found the cluster; later ones join it */
    bool has_shortened; /* a bundle, to the CA's own expiry */
    struct holder *holders;
    size_t count;
};

CB_MUST_USE bool authority_name(struct authority *a, const char *cluster, struct cb_buf *error);
/* `text` is NAME, for a node NAME=HOST[:PORT]. Of `rights` it reads the role and the namespace. A
 * holder that is known is brought up to date. Valid until the next one is added; NULL on
 * failure. */
const struct holder *authority_add(struct authority *a,
                                   const struct tls_identity *rights,
                                   const char *text,
                                   struct cb_buf *error);
const struct holder *authority_find(const struct authority *a, const char *name);
/* Marks a name as revoked, whether or not it is known. */
CB_MUST_USE bool authority_revoke(struct authority *a, const char *name, struct cb_buf *error);
bool authority_has_node(const struct authority *a);

/* Creates the directory, and a CA in memory. Fails if the directory already has a CA. */
CB_MUST_USE bool authority_create(struct authority *a, struct cb_buf *error);
/* Writes the new CA. Call it last, so that an interrupted run can start over. */
CB_MUST_USE bool authority_commit(const struct authority *a, struct cb_buf *error);
CB_MUST_USE bool authority_open(struct authority *a, struct cb_buf *error);
CB_MUST_USE bool authority_save(const struct authority *a, struct cb_buf *error);
void authority_fini(struct authority *a);

/* Returns the days for which the holder's bundle in the directory was issued, or 0 without one. */
uint64_t authority_issued_days(const struct authority *a, const struct holder *h);
/* Writes the holder's bundle, with new keys, and prints a line about it. */
CB_MUST_USE bool
authority_issue(struct authority *a, const struct holder *h, uint64_t days, struct cb_buf *error);
/* Writes AUTHORITY_LIST with all revoked names. */
CB_MUST_USE bool authority_issue_list(const struct authority *a, struct cb_buf *error);

#endif
