#include "ctl/cmd/setup/install.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/sys/cb_config.h"
#include "common/tls/tls_issue.h"
#include "ctl/cmd/setup/install_units.h"
#include "ctl/pki/bundle.h"
#include "ctl/pki/settings.h"

/* As the units have them. */
#define GROUP "coolbeans"
#define NODE_STATE "/var/lib/coolbeans/node"
#define PROXY_STATE "/var/lib/coolbeans-proxy"

/* A daemon that the bundle has a part for, and what was found of it on this host. */
struct daemon {
    enum tls_role role;
    struct bundle_part part;
    struct path conf_path;
    struct path env_path; /* flags of an older installation, which win over the file */
    struct path state_path;
    struct cb_buf conf;
    bool has_tls;
    bool has_data;
    bool has_unit;
};

struct install {
    const struct install_options *options;
    struct bundle bundle;
    struct path root;
    struct path config_dir;
    gid_t group;
    struct daemon daemons[2];
    size_t count;
    struct cb_buf *error;
};

static struct setting current(const struct daemon *d, const char *key)
{
    return settings_get(cb_buf_span(&d->conf), key);
}

/* --- looking --- */

static bool check_certificates(const struct install *in, const char *path)
{
    bool is_named = false;
    for (enum tls_role role = TLS_ROLE_PROXY; role <= TLS_ROLE_NODE; role++) {
        struct tls *tls = NULL;
        const struct tls_config config = {
            .cert = path, .text = in->bundle.parts[role].pem, .mode = in->options->mode};
        if (config.text.len > 0 && !tls_open(&tls, &config, role, in->error)) {
            return false;
        }
        if (tls != NULL && !is_named) {
            fprintf(stderr, "Using cluster %s (from %s)\n", tls_identity(tls)->cluster, path);
            is_named = true;
        }
        tls_close(tls);
    }
    return true;
}

static bool find_root(struct install *in)
{
    const char *root = in->options->root;
    if (root != NULL && realpath(root, in->root.text) == NULL) {
        cb_buf_printf(in->error, "--root %s: %s", root, strerror(errno));
        return false;
    }
    in->config_dir = files_path("%s" CB_CONFIG_DIR, in->root.text);
    return true;
}

static bool find_group(struct install *in)
{
    const struct group *group = geteuid() == 0 ? getgrnam(GROUP) : NULL;
    in->group = group != NULL ? group->gr_gid : FILES_OWN_GROUP;
    if (group == NULL && in->options->root == NULL) {
        cb_buf_append_str(
            in->error, geteuid() != 0 ? "a host's bundle is installed by root: use sudo"
                                      : "there is no group " GROUP ": install the packages first");
        return false;
    }
    return true;
}

static bool look_at(struct install *in, enum tls_role role, const char *state)
{
    if (in->bundle.parts[role].pem.len == 0) {
        return true;
    }
    struct daemon *d = &in->daemons[in->count++];
    d->role = role;
    d->part = in->bundle.parts[role];
    d->conf_path = files_path("%s/%s.conf", in->config_dir.text, tls_role_name(role));
    d->env_path = files_path("%s/%s.env", in->config_dir.text, tls_role_name(role));
    d->state_path = files_path("%s%s", in->root.text, state);
    if (files_exist(d->conf_path.text) && !files_read(d->conf_path.text, &d->conf, in->error)) {
        return false;
    }
    if (current(d, "data-dir").value[0] != '\0') {
        d->state_path = files_path("%s", current(d, "data-dir").value);
    }
    d->has_unit = in->options->root == NULL && install_units_have(role);
    if (!in->options->is_fresh) {
        d->has_tls = current(d, "tls-cert").value[0] != '\0';
        /* Flags may name another directory, so a node that has some is taken to have data. */
        d->has_data =
            role == TLS_ROLE_NODE && (files_exist(d->env_path.text) ||
                                      files_exist(files_path("%s/state", d->state_path.text).text));
    }
    return true;
}

/* A file that is lost or spoilt says nothing against the bundle, which may be its repair. */
static bool trusts_another_ca(const struct daemon *d)
{
    struct cb_buf trusted = CB_BUF_NULL;
    struct cb_buf ignored = CB_BUF_NULL;
    const char *key = current(d, "tls-ca").value[0] != '\0' ? "tls-ca" : "tls-cert";
    bool is_other = files_read(current(d, key).value, &trusted, &ignored) &&
                    tls_issue_expires_s(cb_buf_span(&trusted)) != 0 &&
                    !tls_issue_shares_ca(d->part.pem, cb_buf_span(&trusted));
    cb_buf_fini(&trusted);
    cb_buf_fini(&ignored);
    return is_other;
}

/* The wrong bundle would cut a working daemon off from its cluster. */
static bool check_fit(const struct install *in, const struct daemon *d)
{
    struct setting name = current(d, "name");
    struct setting meant = settings_get(d->part.settings, "name");
    if (d->has_tls && trusts_another_ca(d)) {
        cb_buf_printf(in->error, "this host's %s trusts another CA than the bundle's",
                      tls_role_name(d->role));
    } else if (d->has_data && name.value[0] != '\0' && strcmp(name.value, meant.value) != 0) {
        cb_buf_printf(in->error, "this host has the node %s, but the bundle is for %s", name.value,
                      meant.value);
    } else if (d->has_data && !d->has_tls && in->options->mode == NULL) {
        cb_buf_append_str(in->error, "this host has a node without TLS. To keep its cluster and "
                                     "jobs, give --tls-mode allow (require, if it is alone)");
    } else {
        return true;
    }
    cb_buf_printf(in->error, ". To start without jobs, use --fresh, which sets %s aside",
                  d->state_path.text);
    return false;
}

/* --- changing --- */

static void adopt(struct daemon *d, const char *key)
{
    settings_set(&d->conf, key, settings_get(d->part.settings, key).value);
}

static void configure_node(struct daemon *d, bool is_first)
{
    if (!d->has_data) {
        adopt(d, "name");
        adopt(d, "cluster");
        adopt(d, "join");
    }
    bool is_local = strncmp(current(d, "listen").value, "127.", 4) == 0;
    if (!d->has_data || (!d->has_tls && is_local)) {
        adopt(d, "listen");
    }
    if (is_first) {
        adopt(d, "http");
    }
}

static void configure_proxy(struct daemon *d, bool is_first)
{
    if (!d->has_tls) {
        adopt(d, "nodes");
    }
    if (is_first) {
        settings_set(&d->conf, "listen", "127.0.0.1");
    }
}

static bool put(const struct install *in, const char *path, struct cb_span text, mode_t mode)
{
    if (!files_write(path, text, mode, mode == 0640 ? in->group : FILES_OWN_GROUP, in->error)) {
        return false;
    }
    printf("wrote %s\n", path);
    return true;
}

static bool clear_away(const struct install *in, const struct daemon *d)
{
    if (in->options->is_fresh && ((d->has_unit && !install_units_do("stop", d->role, in->error)) ||
                                  !files_set_aside(d->state_path.text, in->error))) {
        return false;
    }
    return d->role != TLS_ROLE_NODE || d->has_data || files_set_aside(d->env_path.text, in->error);
}

static bool write_daemon(const struct install *in, struct daemon *d)
{
    struct path cert = bundle_host_path(in->config_dir.text, d->role);
    bool has_flags = files_exist(d->env_path.text);
    bool is_first = cb_buf_len(&d->conf) == 0 && !has_flags;
    if (d->role == TLS_ROLE_NODE) {
        configure_node(d, is_first);
    } else {
        configure_proxy(d, is_first);
    }
    settings_set(&d->conf, "tls-cert", cert.text);
    settings_set(&d->conf, "tls-key", "");
    if (!d->has_tls) {
        settings_set(&d->conf, "tls-ca", "");
        settings_set(&d->conf, "tls-mode", "");
    }
    if (in->options->mode != NULL) {
        settings_set(&d->conf, "tls-mode", in->options->mode);
    }
    if (has_flags) {
        printf("note: the flags in %s override %s\n", d->env_path.text, d->conf_path.text);
    }
    return put(in, cert.text, d->part.pem, 0640) &&
           put(in, d->conf_path.text, cb_buf_span(&d->conf), 0644);
}

/* The command line has no configuration file: its settings stand before its certificate. */
static bool write_operator(const struct install *in, const char *path, const char *mode)
{
    const struct bundle_part *part = &in->bundle.parts[TLS_ROLE_OPERATOR];
    struct cb_buf text = CB_BUF_NULL;
    cb_buf_append(&text, part->settings.ptr, part->settings.len);
    settings_set(&text, "tls-mode", mode);
    cb_buf_append(&text, part->pem.ptr, part->pem.len);
    bool ok = part->pem.len == 0 || put(in, path, cb_buf_span(&text), 0600);
    cb_buf_fini(&text);
    return ok;
}

static bool start(const struct install *in, const struct daemon *d)
{
    bool is_renewal = d->has_tls && (d->has_data || d->role == TLS_ROLE_PROXY);
    if (!d->has_unit || in->options->no_start) {
        printf("coolbeans-%s applies this when it is %s\n", tls_role_name(d->role),
               is_renewal ? "reloaded" : "next started");
        return true;
    }
    if (is_renewal) { /* also starts one that an expired certificate has kept down */
        return install_units_do("reload-or-restart", d->role, in->error);
    }
    return install_units_do("enable", d->role, in->error) &&
           install_units_do("restart", d->role, in->error);
}

static bool install_on_host(struct install *in)
{
    bool ok = find_group(in) && look_at(in, TLS_ROLE_NODE, NODE_STATE) &&
              look_at(in, TLS_ROLE_PROXY, PROXY_STATE);
    for (size_t i = 0; ok && i < in->count; i++) {
        ok = check_fit(in, &in->daemons[i]);
    }
    for (size_t i = 0; ok && i < in->count; i++) {
        ok = clear_away(in, &in->daemons[i]) && write_daemon(in, &in->daemons[i]);
    }
    ok = ok && write_operator(in, bundle_host_path(in->config_dir.text, TLS_ROLE_OPERATOR).text,
                              current(&in->daemons[0], "tls-mode").value);
    for (size_t i = 0; ok && i < in->count; i++) {
        ok = start(in, &in->daemons[i]);
    }
    return ok;
}

static bool install_for_user(const struct install *in)
{
    struct path path = in->options->root != NULL
                           ? bundle_host_path(in->config_dir.text, TLS_ROLE_OPERATOR)
                           : bundle_user_path();
    if (path.text[0] == '\0') {
        cb_buf_append_str(in->error, "HOME is not set: name the bundle in COOLBEANS_IDENTITY");
        return false;
    }
    /* It may be the only way into another cluster. */
    return files_set_aside(path.text, in->error) &&
           write_operator(in, path.text, in->options->mode != NULL ? in->options->mode : "");
}

bool install_bundle(const char *path, const struct install_options *options, struct cb_buf *error)
{
    struct install in = {.options = options, .error = error};
    struct cb_buf text = CB_BUF_NULL;
    bool ok = files_read(path, &text, error);
    if (ok && !bundle_parse(&in.bundle, cb_buf_span(&text))) {
        cb_buf_printf(error, "%s is not a bundle from 'coolbeans cluster', or not all of one",
                      path);
        ok = false;
    }
    bool is_for_host =
        in.bundle.parts[TLS_ROLE_NODE].pem.len > 0 || in.bundle.parts[TLS_ROLE_PROXY].pem.len > 0;
    ok = ok && check_certificates(&in, path) && find_root(&in) &&
         (is_for_host ? install_on_host(&in) : install_for_user(&in));
    for (size_t i = 0; i < in.count; i++) {
        cb_buf_fini(&in.daemons[i].conf);
    }
    cb_buf_fini(&text);
    return ok;
}
