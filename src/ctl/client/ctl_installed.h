/* Reads what is installed on this host: the operator's identity and the daemons' configuration.
 *
 * Owns:     the operator's credentials, until the process exits.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CLIENT_CTL_INSTALLED_H
#define CB_CTL_CLIENT_CTL_INSTALLED_H

#include "common/base/cb_limits.h"
#include "common/base/cb_trust.h"
#include "ctl/pki/files.h"
#include "ctl/pki/settings.h"

#define CTL_IDENTITY_VARIABLE "COOLBEANS_IDENTITY"

enum ctl_identity_kind {
    CTL_IDENTITY_NONE,
    CTL_IDENTITY_ENVIRONMENT,
    CTL_IDENTITY_USER,
    CTL_IDENTITY_HOST
};

struct ctl_identity {
    enum ctl_identity_kind kind;
    struct path path;
};

/* Returns the identity that the environment names, else the user's, else the host's. */
struct ctl_identity ctl_installed_identity(void);
/* Reads the list of nodes that came with the identity. It may be empty. */
CB_MUST_USE bool
ctl_installed_nodes(const struct ctl_identity *id, struct setting *out, struct cb_buf *error);
/* Makes all later gRPC connections use the identity, if there is one. */
CB_MUST_USE bool ctl_installed_use(const struct ctl_identity *id, struct cb_buf *error);
/* Returns whether that certificate is a viewer's. */
bool ctl_installed_is_viewer(void);
/* Returns whether it is an operator's or a team's. */
bool ctl_installed_is_operator(void);
/* Returns the name of its cluster, or NULL. */
const char *ctl_installed_cluster(void);
/* Returns the namespace that it is limited to, or NULL. */
const char *ctl_installed_namespace(void);
/* Returns all zeros if no identity is in use. */
struct cb_trust ctl_installed_trust(void);

/* The times are those of tls.h. A daemon reports only the earliest expiry in its chain; if that is
 * `ca_expires_s`, no renewal can help. */
struct ctl_certificate {
    const char *name;
    uint64_t expires_s, renew_by_s, ca_expires_s;
};

/* Returns an empty name and zeros if no identity is in use. */
struct ctl_certificate ctl_installed_certificate(void);
/* For a command that runs for months: loads that certificate again if its file has changed. An
 * invalid replacement is logged and ignored. */
void ctl_installed_renew(void);

/* Texts are empty where the configuration files are missing or unreadable. */
struct ctl_services {
    char proxy[CB_ADDRESS_MAX];
    struct setting nodes;
    bool has_tls;
};

void ctl_installed_services(struct ctl_services *out);
/* Joins the addresses on all lines with that key. An item may have the form NAME=ADDRESS. */
struct setting ctl_installed_addresses(struct cb_span conf, const char *key);
/* Writes the address at which this host reaches a listener, or "" if `listener` is invalid. `port`
 * applies if it has none. */
void ctl_installed_address(const char *listener, uint16_t port, char out[static CB_ADDRESS_MAX]);

#endif
