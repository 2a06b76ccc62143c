/* A bundle: all that one host or person needs, in one text file.
 *
 *     [operator]     a part for each role that it has:
 *     nodes = ...    settings,
 *     -----BEGIN     then key, certificate and CA as PEM
 *     [end]
 *
 * Owns:     nothing; the spans point into the caller's text.
 * Threads:  any.
 * Errors:   false for text that is no bundle, or not a whole one. */
#ifndef CB_CTL_PKI_BUNDLE_H
#define CB_CTL_PKI_BUNDLE_H

#include "common/tls/tls.h"
#include "ctl/pki/files.h"

struct bundle_part {
    struct cb_span settings;
    struct cb_span pem; /* empty: the bundle does not have this role */
};

struct bundle {
    struct bundle_part parts[TLS_ROLE_NODE + 1]; /* by role */
};

CB_MUST_USE bool bundle_parse(struct bundle *b, struct cb_span text);

/* Where the certificate of a role is installed on a host. */
struct path bundle_host_path(const char *config_dir, enum tls_role role);
/* Where an operator's own is. Empty for a user without a home. */
struct path bundle_user_path(void);

#endif
