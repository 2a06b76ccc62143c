/* The commands 'cluster new', 'cluster bundle', 'cluster renew' and 'cluster revoke'. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_math.h"
#include "ctl/cli/cli.h"
#include "ctl/pki/authority.h"

enum { HOST_DAYS = 3650, PERSON_DAYS = 730 };

struct ca_options {
    const char *dir;
    uint64_t days;
    bool is_forced;
};

static void free_authority(void *a)
{
    authority_fini(a);
}

static struct authority *authority_of(struct cli *cli, const char *default_dir)
{
    const struct ca_options *o = cli->options;
    struct authority *a = cli_own(cli, sizeof(*a), free_authority);
    a->dir = o->dir != NULL ? o->dir : default_dir;
    return a;
}

static bool issue(struct cli *cli, struct authority *a, const struct holder *h)
{
    const struct ca_options *o = cli->options;
    /* A cluster that is left alone must keep running, but a person's access should end. */
    bool is_host = h->role == TLS_ROLE_NODE || h->role == TLS_ROLE_PROXY;
    uint64_t days = is_host ? HOST_DAYS : PERSON_DAYS;
    if (o->days != 0) {
        days = o->days;
    } else if (!a->is_new) {
        /* A shorter one would end no access, because the earlier bundle stays valid. */
        days = cb_max(days, authority_issued_days(a, h));
    }
    return authority_issue(a, h, days, &cli->error);
}

static bool issue_all(struct cli *cli, struct authority *a)
{
    bool ok = true;
    for (size_t i = 0; ok && i < a->count; i++) {
        ok = a->holders[i].role == TLS_ROLE_NONE || issue(cli, a, &a->holders[i]);
    }
    return ok;
}

static void warn_if_shortened(const struct authority *a)
{
    if (a->has_shortened) {
        (void)fflush(stdout);
        fputs("\nwarning: the CA's own expiry limits the bundles, and no renewal extends it. "
              "Before that date, follow \"Changing the CA\" in operations/tls.md.\n",
              stderr);
    }
}

static bool add_founder(struct cli *cli, struct authority *a, const char *text)
{
    const struct holder *h =
        authority_add(a, &(struct tls_identity){.role = TLS_ROLE_NODE}, text, &cli->error);
    for (const struct holder *other = a->holders; h != NULL && other < h; other++) {
        if (strcmp(other->address.host, h->address.host) == 0 &&
            abs(other->address.port - h->address.port) < 3) {
            return CB_FAIL(&cli->error,
                           "%s and %s share a host, and each takes three ports in a row",
                           other->name, h->name);
        }
    }
    if (a->count > CB_CLUSTER_NODES_MAX) {
        return CB_FAIL(&cli->error, "a cluster has at most %d nodes", CB_CLUSTER_NODES_MAX);
    }
    return h != NULL;
}

static enum cli_exit run_new(struct cli *cli)
{
    struct authority *a = authority_of(cli, cli->operands[0]);
    a->is_new = true;
    bool ok = authority_name(a, cli->operands[0], &cli->error);
    for (char **node = cli->operands + 1; ok && *node != NULL; node++) {
        ok = add_founder(cli, a, *node);
    }
    if (!ok || authority_add(a, &(struct tls_identity){.role = TLS_ROLE_OPERATOR}, "admin",
                             &cli->error) == NULL) {
        return CLI_USAGE;
    }
    if (!authority_create(a, &cli->error) || !authority_save(a, &cli->error) ||
        !issue_all(cli, a) || !authority_commit(a, &cli->error)) {
        return CLI_FAILED;
    }
    printf("\nCopy each node's bundle to its host, and there: sudo coolbeans install BUNDLE\n"
           "Keep %s secret and backed up: further bundles are made from it.\n",
           a->dir);
    return CLI_DONE;
}

static enum cli_exit run_bundle(struct cli *cli)
{
    struct authority *a = authority_of(cli, ".");
    struct tls_identity rights = {0};
    if (!tls_identity_set_role(&rights, cb_span_str(cli->operands[0]),
                               cb_span_str(cli->ns != NULL ? cli->ns : ""))) {
        cb_buf_printf(&cli->error,
                      "a bundle is for a node, proxy, operator, viewer, or a team or viewer "
                      "with --namespace, not '%s'%s",
                      cli->operands[0], cli->ns != NULL ? " with --namespace" : " alone");
        return CLI_USAGE;
    }
    if (!authority_open(a, &cli->error)) {
        return CLI_FAILED;
    }
    const struct holder *h = authority_add(a, &rights, cli->operands[1], &cli->error);
    if (h == NULL) {
        return CLI_USAGE;
    }
    if (!issue(cli, a, h) || !authority_save(a, &cli->error)) {
        return CLI_FAILED;
    }
    if (rights.role == TLS_ROLE_NODE) {
        char address[CB_ADDRESS_MAX];
        cb_addr_format(&h->address, address);
        printf("\nInstall it there, then: coolbeans member add %s=%s "
               "(or 'coolbeans member replace')\n",
               h->name, address);
    }
    warn_if_shortened(a);
    return CLI_DONE;
}

static enum cli_exit run_renew(struct cli *cli)
{
    struct authority *a = authority_of(cli, ".");
    if (!authority_open(a, &cli->error) || (cli->operands[0] == NULL && !issue_all(cli, a))) {
        return CLI_FAILED;
    }
    for (char **name = cli->operands; *name != NULL; name++) {
        const struct holder *h = authority_find(a, *name);
        if (h == NULL) {
            cb_buf_printf(&cli->error, "'%s' has no bundle: see %s/holders.conf", *name, a->dir);
        }
        if (h == NULL || !issue(cli, a, h)) {
            return CLI_FAILED;
        }
    }
    puts("\nInstall each bundle on its host, in any order. No restart is needed.\n"
         "These bundles only join a cluster; they cannot start a new one.");
    warn_if_shortened(a);
    return CLI_DONE;
}

static enum cli_exit run_revoke(struct cli *cli)
{
    const struct ca_options *o = cli->options;
    const char *name = cli->operands[0];
    struct authority *a = authority_of(cli, ".");
    if (!authority_open(a, &cli->error)) {
        return CLI_FAILED;
    }
    const struct holder *h = authority_find(a, name);
    bool is_known = h != NULL;
    bool is_node = is_known && h->role == TLS_ROLE_NODE;
    if (!authority_revoke(a, name, &cli->error)) {
        return CLI_USAGE;
    }
    if (!is_known && !o->is_forced) {
        cb_buf_printf(&cli->error,
                      "'%s' is not in %s/holders.conf; if it was deleted from there, add --force",
                      name, a->dir);
        return CLI_FAILED;
    }
    if (!authority_has_node(a)) {
        cb_buf_printf(&cli->error,
                      "%s is the only node; first run 'coolbeans cluster bundle node NAME=HOST' "
                      "for its replacement",
                      name);
        return CLI_FAILED;
    }
    /* In this order, an interrupted run cannot leave a list that a later one would shorten. */
    if (!authority_save(a, &cli->error) || !authority_issue_list(a, &cli->error)) {
        return CLI_FAILED;
    }
    printf("%s/" AUTHORITY_LIST ": revokes %s in the cluster %s\n\n"
           "Its bundles work until you copy that file to each host, and there run:\n"
           "    sudo coolbeans install " AUTHORITY_LIST "\n",
           a->dir, name, a->cluster);
    if (is_node) {
        printf("That also disconnects the node %s and its proxy. If it is still a member, replace "
               "it first, with 'coolbeans member replace'.\n",
               name);
    }
    return CLI_DONE;
}

static const struct cb_option ca_flags[] = {
    {CLI_OPTION(ca_options, dir, "dir", STRING, "DIR"),
     .help = "the directory of the CA and the bundles (default: ./NAME for a new cluster, "
             "otherwise the current directory)"},
    {CLI_OPTION(ca_options, days, "days", NUMBER, "N"), .min = 1, .max = AUTHORITY_DAYS,
     .help = "lifetime of the certificates (default: 3650 for nodes and proxies, otherwise 730)"},
};

const struct cli_command cmd_cluster_new = {
    .name = "cluster new",
    .operands = "NAME NODE=HOST[:PORT]...",
    .least = 2,
    .most = INT_MAX,
    .summary = "create a CA and a bundle for each host",
    .description = "Creates a cluster's certificate authority (CA), a bundle for each node's host, "
                   "and a bundle for the operator 'admin'. A bundle is one file with keys, "
                   "certificates and settings.",
    .examples = "coolbeans cluster new prod n1=host-a n2=host-b n3=host-c",
    .effect = CLI_CHANGES,
    CLI_OPTIONS(ca_options, ca_flags),
    .run = run_new,
};

const struct cli_command cmd_cluster_bundle = {
    .name = "cluster bundle",
    .operands = "node|proxy|operator|team|viewer NAME",
    .least = 2,
    .most = 2,
    .summary = "create a bundle for a node, proxy, operator, team or viewer",
    .description = "Creates a bundle for a joining node, for a host with only a proxy, or for a "
                   "person. A viewer can only read. A team is an operator for the jobs, policies "
                   "and schedules of one --namespace, which can also limit a viewer. For a node, "
                   "write NAME=HOST[:PORT].",
    .examples = "coolbeans cluster bundle --dir prod node n4=host-d\n"
                "coolbeans cluster bundle --dir prod operator alice\n"
                "coolbeans cluster bundle --dir prod team shop-ci --namespace shop",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPES_ITSELF,
    CLI_OPTIONS(ca_options, ca_flags),
    .run = run_bundle,
};

const struct cli_command cmd_cluster_renew = {
    .name = "cluster renew",
    .operands = "[NAME...]",
    .most = INT_MAX,
    .summary = "reissue bundles with new certificates",
    .description = "Reissues the named bundles, or all of them, with new keys and certificates. "
                   "Without --days, each gets the default lifetime, or that of its file in the "
                   "directory if that is longer.",
    .examples = "coolbeans cluster renew --dir prod",
    .effect = CLI_CHANGES,
    CLI_OPTIONS(ca_options, ca_flags),
    .run = run_renew,
};

static const struct cb_option revoke_flags[] = {
    {CLI_OPTION(ca_options, dir, "dir", STRING, "DIR"),
     .help = "the directory of the CA (default: the current directory)"},
    {CLI_OPTION(ca_options, is_forced, "force", FLAG, NULL),
     .help = "accept a name that is not in holders.conf"},
};

const struct cli_command cmd_cluster_revoke = {
    .name = "cluster revoke",
    .operands = "NAME",
    .least = 1,
    .most = 1,
    .summary = "revoke every bundle that was issued to a name",
    .description = "Adds NAME to the revocation list " AUTHORITY_LIST ", which takes effect when "
                   "you install it on each host. No new bundle can have that name.",
    .examples = "coolbeans cluster revoke --dir prod shop-ci",
    .effect = CLI_CHANGES,
    CLI_OPTIONS(ca_options, revoke_flags),
    .run = run_revoke,
};
