#include "ctl/admin/ctl_targets.h"

#include <stdlib.h>
#include <string.h>

#include "common/rpc/rpc.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_config.h"
#include "ctl/admin/ctl_cluster.h"
#include "ctl/cluster/bundle.h"
#include "ctl/cluster/settings.h"

/* --- as whom --- */

static struct setting identity_nodes;

static const char *chosen_identity(void)
{
    const char *path = getenv("COOLBEANS_IDENTITY");
    return path != NULL && path[0] != '\0' ? path : NULL;
}

/* Empty: there is none. */
static struct path find_identity(void)
{
    const char *chosen = chosen_identity();
    if (chosen != NULL) {
        return files_path("%s", strcmp(chosen, "none") == 0 ? "" : chosen);
    }
    struct path user = bundle_user_path();
    struct path host = bundle_host_path(CB_CONFIG_DIR, TLS_ROLE_OPERATOR);
    return files_exist(user.text) ? user : files_exist(host.text) ? host : (struct path){""};
}

bool ctl_targets_use_identity(struct cb_buf *error)
{
    struct path path = find_identity();
    if (rpc_tls() != NULL || path.text[0] == '\0') {
        return true;
    }
    struct cb_buf text = CB_BUF_NULL;
    struct tls *tls = NULL;
    bool ok = files_read(path.text, &text, error);
    if (ok) {
        struct setting mode = settings_get(cb_buf_span(&text), "tls-mode");
        const struct tls_config config = {.cert = path.text,
                                          .text = cb_buf_span(&text),
                                          .mode = mode.value[0] != '\0' ? mode.value : NULL};
        identity_nodes = settings_get(config.text, "nodes");
        ok = tls_open(&tls, &config, TLS_ROLE_OPERATOR, error);
    } else if (chosen_identity() == NULL) {
        cb_buf_append_str(error, "; use sudo, or install an operator's bundle of your own");
    }
    rpc_use_tls(tls);
    cb_buf_fini(&text);
    return ok;
}

/* --- which nodes --- */

static bool add_target(struct ctl_targets *t, const char *text, size_t len, struct cb_buf *error)
{
    struct cb_addr a;
    if (t->n == CB_CLUSTER_NODES_MAX || len >= CB_ADDRESS_MAX) {
        cb_buf_printf(error, "--nodes takes at most %d addresses HOST:PORT", CB_CLUSTER_NODES_MAX);
        return false;
    }
    char *out = t->text[t->n];
    memcpy(out, text, len);
    out[len] = '\0';
    enum cb_addr_result r = cb_addr_parse(&a, out);
    if (r != CB_ADDR_OK || a.port == 0) {
        cb_buf_printf(error, "--nodes: '%s': %s", out,
                      r != CB_ADDR_OK ? cb_addr_strerror(r) : "a port is needed");
        return false;
    }
    t->v[t->n++] = out;
    return true;
}

static bool of_list(struct ctl_targets *t, const char *list, struct cb_buf *error)
{
    for (const char *p = list;; p++) {
        size_t len = strcspn(p, ",");
        if (!add_target(t, p, len, error)) {
            return false;
        }
        p += len;
        if (*p == '\0') {
            return true;
        }
    }
}

static bool of_dir(struct ctl_targets *t, const char *dir, struct cb_buf *error)
{
    struct ctl_cluster c;
    if (!ctl_cluster_load(&c, dir, error)) {
        return false;
    }
    for (unsigned i = 0; i < c.n_nodes; i++) {
        if (!add_target(t, c.nodes[i].grpc, strlen(c.nodes[i].grpc), error)) {
            return false;
        }
    }
    return true;
}

int ctl_targets_find(struct ctl_targets *t,
                     const char *dir,
                     const char *nodes,
                     struct cb_buf *error)
{
    char default_dir[PATH_MAX];
    *t = (struct ctl_targets){.n = 0};
    if (nodes != NULL && dir != NULL) {
        cb_buf_append_str(error, "give --dir or --nodes, not both");
        return 2;
    }
    /* A command that was meant for a trial must not reach the real cluster by default. */
    ctl_default_dir(default_dir);
    bool is_dev = dir != NULL ||
                  (nodes == NULL && chosen_identity() == NULL && ctl_cluster_exists(default_dir));
    if (!is_dev && !ctl_targets_use_identity(error)) {
        return 1;
    }
    if (!is_dev && nodes == NULL && identity_nodes.value[0] != '\0') {
        nodes = identity_nodes.value;
    }
    if (nodes != NULL) {
        return of_list(t, nodes, error) ? 0 : 2;
    }
    return of_dir(t, dir != NULL ? dir : default_dir, error) ? 0 : 1;
}
