/* Decides whether a bundle renews this host's identity or replaces it.
 *
 * A node keeps its data if the bundle is its own. Data is set aside without --fresh only if it has
 * no jobs and no other member depends on its votes. */
#include <inttypes.h>

#include "common/sys/cb_file.h"
#include "common/tls/tls_issue.h"
#include "ctl/cmd/setup/install.h"
#include "ctl/offline/census.h"

/* A missing or corrupt file is no evidence against the bundle, which may be its repair. */
static bool trusts_another_ca(const struct install_daemon *d)
{
    struct cb_buf trusted = CB_BUF_NULL;
    const char *key = install_current(d, "tls-ca").value[0] != '\0' ? "tls-ca" : "tls-cert";
    bool is_other = d->has_tls && install_read_installed(install_current(d, key).value, &trusted) &&
                    tls_issue_expires_s(cb_buf_span(&trusted)) != 0 &&
                    !tls_issue_shares_ca(d->part.pem, cb_buf_span(&trusted));
    cb_buf_fini(&trusted);
    return is_other;
}

static bool check_ca(const struct install *in, const struct install_daemon *d)
{
    if (trusts_another_ca(d)) {
        return CB_FAIL(in->error,
                       "this host's %s trusts another CA than the bundle's. To keep the cluster, "
                       "also if its CA directory is lost, follow \"Changing the CA\" in "
                       "operations/tls.md. To move this host to another cluster, add --fresh",
                       tls_role_name(d->role));
    }
    return true;
}

/* The name is empty if it is among the flags of release 0.1.0. */
static bool has_bundles_name(const struct install_daemon *node)
{
    struct setting name = install_current(node, "name");
    return name.value[0] == '\0' || strcmp(name.value, install_bundled(node, "name").value) == 0;
}

static bool is_renewal(const struct install_daemon *node)
{
    return node->has_tls && has_bundles_name(node) && !trusts_another_ca(node);
}

static bool is_disposable(const struct install_data *data)
{
    return data->is_known && data->jobs == 0 && data->members <= 1;
}

static struct path describe(const struct install *in, const struct install_data *data)
{
    const char *dir = in->node->state_path.text;
    if (!data->is_known) {
        return files_path("%s holds an unknown number of jobs", dir);
    }
    return files_path("%s holds %" PRIu64 " job%s%s", dir, data->jobs, data->jobs == 1 ? "" : "s",
                      data->members > 1 ? " and the votes of a cluster member" : "");
}

/* With a new, empty data-dir the node would start without its jobs. */
static bool check_data_dir(const struct install *in)
{
    const char *dir = in->node->state_path.text;
    struct path usual = files_path("%s" INSTALL_NODE_STATE, in->root.text);
    if (install_data_exists(dir) || !install_data_exists(usual.text)) {
        return true;
    }
    struct path history = files_path(" %s/history", usual.text);
    return CB_FAIL(
        in->error,
        "data-dir %s is empty, but the node has data in %s. If that is an outdated copy, rename "
        "it. Otherwise move it first: sudo "
        "systemctl stop coolbeans-node && sudo mkdir -p %s && sudo mv %s/state %s/raft%s %s",
        dir, usual.text, dir, usual.text, usual.text,
        cb_file_exists(history.text + 1) ? history.text : "", dir);
}

static bool refuse(const struct install *in, const struct install_data *data)
{
    const struct install_daemon *node = in->node;
    cb_buf_printf(in->error, "nothing was changed: %s", describe(in, data).text);
    if (!has_bundles_name(node)) {
        cb_buf_printf(in->error, ". This host has the node %s, but the bundle is for %s",
                      install_current(node, "name").value, install_bundled(node, "name").value);
    }
    if (data->is_known && data->members == 1) {
        cb_buf_append_str(
            in->error,
            ". To keep the jobs, follow \"From one host to three\" in operations/install.md");
    } else if (!node->has_tls && has_bundles_name(node)) {
        cb_buf_append_str(in->error, ". To keep its cluster and enable TLS, add --tls-mode allow");
    }
    return CB_FAIL(in->error, ". To set the data aside, add --fresh");
}

static bool approve_reset(struct install *in, const struct install_data *data)
{
    if (data->is_running && (!data->is_known || !in->node->has_unit)) {
        return CB_FAIL(in->error,
                       "nothing was changed: the node is running, and %s. Stop it first%s",
                       describe(in, data).text,
                       in->node->has_unit ? ": sudo systemctl stop coolbeans-node" : "");
    }
    if (!install_host_check(in)) {
        return false;
    }
    if (!is_disposable(data)) {
        fprintf(stderr, "%s.\n", describe(in, data).text);
        if (!cli_confirm(in->cli, CLI_ASK_STRICTLY, "Set this data aside and start empty?")) {
            return false;
        }
    }
    in->approved = *data;
    in->node->is_reset = true;
    return true;
}

/* A cluster of one needs no steps to enable TLS, if the bundle describes that same cluster. */
static bool is_same_cluster_of_one(const struct install_daemon *node,
                                   const struct install_data *data)
{
    struct setting founders = install_bundled(node, "cluster");
    return data->members == 1 && has_bundles_name(node) && founders.value[0] != '\0' &&
           strchr(founders.value, ',') == NULL;
}

/* Flags may name another data directory. */
static bool may_be_member(const struct install_daemon *node)
{
    return census_has_log(node->state_path.text) || cb_buf_len(&node->env) > 0;
}

static bool plan_node(struct install *in)
{
    const struct install_daemon *node = in->node;
    bool is_fresh = in->options->is_fresh;
    if (!check_data_dir(in)) {
        return false;
    }
    if (is_renewal(node) && !is_fresh) {
        return true;
    }
    struct install_data data = install_data_inspect(in);
    /* The package's cluster of one can have the bundle's name. If each host kept its own, there
     * would be several clusters. */
    bool is_alone = !node->has_tls && data.is_known && data.members == 1;
    if (!is_fresh && in->options->mode != NULL && has_bundles_name(node) && may_be_member(node) &&
        !is_alone) {
        return install_host_check(in);
    }
    if (is_renewal(node) && data.has_leader) {
        printf("--fresh is ignored, because %s is a working member of its cluster. To rebuild it, "
               "stop it first.\n",
               install_bundled(node, "name").value);
        return true;
    }
    if (is_fresh) {
        return approve_reset(in, &data);
    }
    bool is_used = !data.is_known || data.members > 0;
    if (is_same_cluster_of_one(node, &data)) {
        return install_host_check(in);
    }
    /* A cluster of one with TLS was set up on purpose, unlike the one that the package starts. */
    return is_disposable(&data) && !(node->has_tls && is_used) ? approve_reset(in, &data)
                                                               : refuse(in, &data);
}

/* Until now the proxy may have served the package's cluster of one. */
static void warn_of_local_node(const struct install *in)
{
    struct path dir = files_path("%s" INSTALL_NODE_STATE, in->root.text);
    const struct install_daemon *proxy = &in->daemons[0];
    struct setting nodes = install_current(proxy, "nodes");
    if (!proxy->has_tls && cb_file_is_reachable(files_path("%s/state", dir.text).text) &&
        nodes.value[0] != '\0' && strcmp(nodes.value, install_bundled(proxy, "nodes").value) != 0) {
        fprintf(
            stderr,
            "warning: the proxy now uses the bundle's cluster. Any jobs of this host's own node "
            "stay in %s; 'coolbeans tubes --nodes %s' lists them\n",
            dir.text, nodes.value);
    }
}

bool install_plan(struct install *in)
{
    for (size_t i = 0; i < in->count && !in->options->is_fresh; i++) {
        if (!check_ca(in, &in->daemons[i])) {
            return false;
        }
    }
    if (in->node != NULL && !plan_node(in)) {
        return false;
    }
    if (in->node == NULL && in->count > 0) {
        warn_of_local_node(in);
    }
    bool is_reset = in->node != NULL ? in->node->is_reset : in->options->is_fresh;
    for (size_t i = 0; i < in->count && is_reset; i++) {
        in->daemons[i].is_reset = true;
        in->daemons[i].has_tls = false;
    }
    return true;
}
