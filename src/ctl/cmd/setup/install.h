/* One run of 'coolbeans install' on a host, shared by the install_*.c files.
 *
 * Owns:     the texts of the daemons' configuration files.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CMD_SETUP_INSTALL_H
#define CB_CTL_CMD_SETUP_INSTALL_H

#include "ctl/cli/cli.h"
#include "ctl/pki/bundle.h"
#include "ctl/pki/settings.h"

/* These are the same in the systemd units. */
#define INSTALL_USER "coolbeans"
#define INSTALL_NODE_STATE "/var/lib/coolbeans/node"
#define INSTALL_PROXY_STATE "/var/lib/coolbeans-proxy"

struct install_options {
    const char *root; /* NULL: this system, with its units */
    const char *mode; /* NULL: keep the current one */
    bool is_fresh;
    bool is_forced;
    bool no_start;
};

/* A daemon that the bundle has a part for. */
struct install_daemon {
    enum tls_role role;
    struct bundle_part part;
    struct path conf_path, cert_path, state_path;
    struct path env_path; /* flags of release 0.1.0, which override the file */
    struct cb_buf old_conf, conf, env;
    struct cb_buf identity; /* the next content of cert_path */
    bool has_unit;
    bool was_active;
    bool has_tls;         /* it already uses TLS, and keeps those settings */
    bool is_reset;        /* its data is set aside, and it takes its identity from the bundle */
    bool is_port_claimed; /* proxy: by beanstalkd or another program */
};

/* What a node's data directory holds. */
struct install_data {
    bool is_known;
    bool is_running;
    bool has_leader;
    uint64_t jobs;
    size_t members; /* 0 if the node has never been a member */
};

struct install {
    struct cli *cli;
    struct cb_buf *error;
    const struct install_options *options;
    const char *bundle_path;
    struct bundle bundle;
    struct path root, config_dir;
    struct path tarball; /* where this program's tarball is unpacked, or empty */
    gid_t group;
    struct install_daemon daemons[2];
    size_t count;
    struct install_daemon *node;  /* NULL for a proxy's bundle */
    struct install_data approved; /* what may be set aside */
    bool has_changed;
};

static inline struct setting install_current(const struct install_daemon *d, const char *key)
{
    return settings_get(cb_buf_span(&d->old_conf), key);
}

static inline struct setting install_bundled(const struct install_daemon *d, const char *key)
{
    return settings_get(d->part.settings, key);
}

/* ---- install_plan.c ---- */

/* Decides which daemons are reset, and prompts if that affects jobs or votes. Changes nothing. */
CB_MUST_USE bool install_plan(struct install *in);

/* ---- install_conf.c ---- */

/* Composes d->conf from the current file and the bundle. */
void install_conf_compose(const struct install *in, struct install_daemon *d);
/* Runs the daemon's --check-config on d->conf and the bundle's certificate. */
CB_MUST_USE bool install_conf_check(const struct install *in, const struct install_daemon *d);

/* ---- install_list.c ---- */

/* Appends an installed file to `out`, and returns true. Returns false if it does not exist. Any
 * other failure is fatal, so call it before the first change. */
bool install_read_installed(const char *path, struct cb_buf *out);
/* Composes d->identity from the bundle and the installed revocation lists, which a bundle from
 * before a revocation must not remove. Call it after install_conf_compose. */
void install_list_keep(struct install_daemon *d);
/* Appends the installed identity of `role` to `out`, with `list` added. Appends nothing if this
 * host does not use TLS in that role. Changes nothing. */
CB_MUST_USE bool install_list_add(const struct install *in,
                                  enum tls_role role,
                                  struct cb_span list,
                                  struct cb_buf *out);

/* ---- install_quorum.c ---- */

/* Returns false if adding the revocation lists in `lists` to the installed identity of `role` would
 * take the quorum from the running voters. Only warns if no member replies. Changes nothing. */
CB_MUST_USE bool
install_quorum_check(const struct install *in, enum tls_role role, struct cb_span lists);

/* ---- install_data.c ---- */

/* Returns whether `dir` has a node's data, even if a move of it was interrupted. */
bool install_data_exists(const char *dir);
/* Queries the running node, or reads its directory. */
struct install_data install_data_inspect(const struct install *in);
/* Moves the daemon's data to a new name on the same disk. */
CB_MUST_USE bool install_data_set_aside(const struct install_daemon *d, struct cb_buf *error);
/* Creates a data-dir outside the unit's own directory, and allows the unit to write there. */
CB_MUST_USE bool install_data_allow(struct install *in);

/* ---- install_tarball.c ---- */

/* Sets in->tarball if this program is part of a tarball. Returns false if the services cannot run
 * from there. Changes nothing. */
CB_MUST_USE bool install_tarball_find(struct install *in);
/* Does the work of the Debian packages: creates the user, and writes the daemons' units. */
CB_MUST_USE bool install_tarball_apply(struct install *in);

/* ---- install_host.c ---- */

/* Warns if the bundle seems to be for another host, and prompts if this host is another node's. */
CB_MUST_USE bool install_host_check(const struct install *in);
/* Returns whether starting the stopped proxy could take the port from beanstalkd. */
bool install_host_is_port_claimed(const struct install_daemon *proxy);

#endif
