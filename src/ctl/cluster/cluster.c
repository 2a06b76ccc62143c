#include "ctl/cluster/cluster.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/sys/cb_options.h"
#include "ctl/cluster/authority.h"
#include "ctl/cluster/install.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

struct run {
    const char *dir;
    uint64_t days;
    struct install_options install;
    char **words; /* the operands; they end in NULL */
    struct authority authority;
    struct cb_buf error;
};

struct command {
    struct cb_options spec;
    int least; /* operands */
    int most;
    int (*run)(struct run *r);
};

/* --- what they do --- */

static bool issue_all(struct run *r)
{
    bool ok = true;
    for (size_t i = 0; ok && i < r->authority.count; i++) {
        ok = authority_issue(&r->authority, &r->authority.holders[i], r->days, &r->error);
    }
    return ok;
}

static bool add_founder(struct run *r, const char *text)
{
    const struct holder *h = authority_add(&r->authority, TLS_ROLE_NODE, text, &r->error);
    for (const struct holder *other = r->authority.holders; h != NULL && other < h; other++) {
        if (strcmp(other->address.host, h->address.host) == 0 &&
            abs(other->address.port - h->address.port) < 3) {
            cb_buf_printf(&r->error, "%s and %s share a host, and each takes three ports in a row",
                          other->name, h->name);
            return false;
        }
    }
    if (r->authority.count > CB_CLUSTER_NODES_MAX) {
        cb_buf_printf(&r->error, "a cluster has at most %d nodes", CB_CLUSTER_NODES_MAX);
        return false;
    }
    return h != NULL;
}

static int run_new(struct run *r)
{
    struct authority *a = &r->authority;
    a->dir = r->dir != NULL ? r->dir : r->words[0];
    a->is_new = true;
    bool ok = authority_name(a, r->words[0], &r->error);
    for (char **node = r->words + 1; ok && *node != NULL; node++) {
        ok = add_founder(r, *node);
    }
    if (!ok || authority_add(a, TLS_ROLE_OPERATOR, "admin", &r->error) == NULL) {
        return 2;
    }
    if (!authority_create(a, &r->error) || !authority_save(a, &r->error) || !issue_all(r)) {
        return 1;
    }
    printf("\nCopy each node's bundle to its host, and there: sudo coolbeans install BUNDLE\n"
           "Keep %s secret and backed up: further bundles are made from it.\n",
           a->dir);
    return 0;
}

static int run_bundle(struct run *r)
{
    struct authority *a = &r->authority;
    enum tls_role role = tls_role_parse(cb_span_str(r->words[0]));
    if (role == TLS_ROLE_NONE) {
        cb_buf_printf(&r->error, "a bundle is for a node, proxy or operator, not '%s'",
                      r->words[0]);
        return 2;
    }
    if (!authority_open(a, &r->error)) {
        return 1;
    }
    const struct holder *h = authority_add(a, role, r->words[1], &r->error);
    if (h == NULL) {
        return 2;
    }
    if (!authority_issue(a, h, r->days, &r->error) || !authority_save(a, &r->error)) {
        return 1;
    }
    if (role == TLS_ROLE_NODE) {
        char address[CB_ADDRESS_MAX];
        cb_addr_format(&h->address, address);
        printf("\nInstall it there, then: coolbeans add %s=%s (or 'coolbeans replace')\n", h->name,
               address);
    }
    return 0;
}

static int run_renew(struct run *r)
{
    struct authority *a = &r->authority;
    if (!authority_open(a, &r->error) || (r->words[0] == NULL && !issue_all(r))) {
        return 1;
    }
    for (char **name = r->words; *name != NULL; name++) {
        const struct holder *h = authority_find(a, *name);
        if (h == NULL) {
            cb_buf_printf(&r->error, "'%s' has no bundle: see %s/holders.conf", *name, a->dir);
        }
        if (h == NULL || !authority_issue(a, h, r->days, &r->error)) {
            return 1;
        }
    }
    puts("\nInstall each where the old one is, in any order: nothing restarts.");
    return 0;
}

static int run_install(struct run *r)
{
    return install_bundle(r->words[0], &r->install, &r->error) ? 0 : 1;
}

/* --- their command lines --- */

static const struct cb_option cluster_options[] = {
    {.long_name = "dir",
     .kind = CB_OPTION_STRING,
     .arg = "DIR",
     .offset = offsetof(struct run, dir),
     .help = "the directory of the CA and the bundles (default: ./NAME for a new cluster, else the "
             "current one)"},
    {.long_name = "days",
     .kind = CB_OPTION_NUMBER,
     .arg = "N",
     .def = "730",
     .min = 1,
     .max = AUTHORITY_DAYS,
     .offset = offsetof(struct run, days),
     .help = "how long the certificates are valid"},
    {.short_name = 'h', .long_name = "help", .kind = CB_OPTION_HELP, .help = "show this help"},
};

static const struct cb_option install_options[] = {
    {.long_name = "tls-mode",
     .kind = CB_OPTION_STRING,
     .arg = "MODE",
     .offset = offsetof(struct run, install.mode),
     .help = "for a cluster that runs without TLS: allow on every host, then prefer, then require"},
    {.long_name = "fresh",
     .kind = CB_OPTION_FLAG,
     .offset = offsetof(struct run, install.is_fresh),
     .help = "stop what runs here, set its data aside, and begin without jobs"},
    {.long_name = "no-start",
     .kind = CB_OPTION_FLAG,
     .offset = offsetof(struct run, install.no_start),
     .help = "neither start nor reload the units"},
    {.long_name = "root",
     .kind = CB_OPTION_STRING,
     .arg = "DIR",
     .offset = offsetof(struct run, install.root),
     .help = "install below DIR, for daemons that are started by hand"},
    {.short_name = 'h', .long_name = "help", .kind = CB_OPTION_HELP, .help = "show this help"},
};

static const struct {
    const char *name;
    const char *help;
    struct command command;
} subcommands[] = {
    {"new",
     "make a cluster's CA, and a bundle for each of its hosts",
     {.spec = {.program = "coolbeans cluster new",
               .summary = "Makes a cluster's CA, a bundle for each node's host, and one for the "
                          "operator 'admin'.",
               .operands = "NAME NODE=HOST[:PORT]...",
               .options = cluster_options,
               .count = COUNT(cluster_options)},
      .least = 2,
      .most = INT_MAX,
      .run = run_new}},
    {"bundle",
     "make a bundle for a further node, proxy or operator",
     {.spec = {.program = "coolbeans cluster bundle",
               .summary =
                   "Makes a bundle for a node that joins, a host with only a proxy, or a person.",
               .operands = "node NAME=HOST[:PORT] | proxy NAME | operator NAME",
               .options = cluster_options,
               .count = COUNT(cluster_options)},
      .least = 2,
      .most = 2,
      .run = run_bundle}},
    {"renew",
     "make the bundles again, with new certificates",
     {.spec = {.program = "coolbeans cluster renew",
               .summary = "Makes the named bundles of a running cluster again, or all, with new "
                          "keys and certificates.",
               .operands = "[NAME...]",
               .options = cluster_options,
               .count = COUNT(cluster_options)},
      .most = INT_MAX,
      .run = run_renew}},
};

static int run_command(const struct command *c, int argc, char **argv)
{
    struct run r = {0};
    int first = argc;
    int status = 2;
    enum cb_options_result parsed = cb_options_parse(&c->spec, argc, argv, &r, &first, &r.error);
    if (parsed == CB_OPTIONS_HELP) {
        cb_options_help(&c->spec, &r.error);
        (void)fwrite(r.error.base, 1, cb_buf_len(&r.error), stdout);
        status = 0;
    } else if (parsed == CB_OPTIONS_OK && (argc - first < c->least || argc - first > c->most)) {
        cb_buf_printf(&r.error, "usage: %s [OPTION...] %s", c->spec.program, c->spec.operands);
    } else if (parsed == CB_OPTIONS_OK) {
        r.words = argv + first;
        r.authority.dir = r.dir != NULL ? r.dir : ".";
        status = c->run(&r);
    }
    if (status != 0) {
        fprintf(stderr, "%s: %.*s\n", c->spec.program, (int)cb_buf_len(&r.error),
                (const char *)r.error.base);
    }
    authority_fini(&r.authority);
    cb_buf_fini(&r.error);
    return status;
}

int cluster_main(int argc, char **argv)
{
    const char *name = argc > 1 ? argv[1] : "";
    for (size_t i = 0; i < COUNT(subcommands); i++) {
        if (strcmp(name, subcommands[i].name) == 0) {
            return run_command(&subcommands[i].command, argc - 1, argv + 1);
        }
    }
    bool is_asked = strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0;
    FILE *out = is_asked ? stdout : stderr;
    fputs("usage: coolbeans cluster COMMAND [OPTIONS]\n\n", out);
    for (size_t i = 0; i < COUNT(subcommands); i++) {
        fprintf(out, "  %-16s %s\n", subcommands[i].name, subcommands[i].help);
    }
    return is_asked ? 0 : 2;
}

int cluster_install_main(int argc, char **argv)
{
    static const struct command install = {
        .spec =
            {.program = "coolbeans install",
             .summary =
                 "Puts a host's bundle into /etc/coolbeans and starts or reloads the units.\n"
                 "An operator's goes to ~/.config/coolbeans, where all commands find it;\n"
                 "COOLBEANS_IDENTITY=FILE makes them use another, COOLBEANS_IDENTITY=none no TLS.",
             .operands = "BUNDLE",
             .options = install_options,
             .count = COUNT(install_options)},
        .least = 1,
        .most = 1,
        .run = run_install,
    };
    return run_command(&install, argc, argv);
}
