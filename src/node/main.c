/* coolbeans-node: a member of the cluster. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_mem.h"
#include "common/base/cb_stderr.h"
#include "common/sys/cb_service.h"
#include "common/sys/cb_sync.h"
#include "common/version/cb_version.h"
#include "node/jsm/jsm.h"
#include "node/node.h"
#include "node/options/node_listen.h"

static_assert(CB_VERSION_FEATURE_LEVEL == JSM_LEVEL_MAX, "update cb_version.h");

static int refuse(struct cb_buf *why)
{
    cb_stderr_fatal("coolbeans-node: %.*s", (int)cb_buf_len(why),
                    (const char *)cb_buf_span(why).ptr);
    cb_buf_fini(why);
    return 2;
}

static int check(const struct node_options *o)
{
    struct cb_buf error = CB_BUF_NULL;
    struct tls *tls;
    if (!tls_open(&tls, &o->tls, TLS_ROLE_NODE, &error)) {
        return refuse(&error);
    }
    tls_close(tls);
    cb_config_approve(&o->config, "coolbeans-node");
    return EXIT_SUCCESS;
}

/* Process 1 of a container ignores signals that have no handler. Until the node installs its own,
 * nothing needs an orderly stop. */
static void exit_now(int signum)
{
    (void)signum;
    _Exit(EXIT_SUCCESS);
}

int main(int argc, char **argv)
{
    static struct node_options options;
    struct cb_buf text;
    cb_buf_init(&text);
    switch (node_options_parse(&options, argc, argv, &text)) {
    case CB_OPTIONS_OK:
        break;
    case CB_OPTIONS_HELP:
        fwrite(text.base, 1, cb_buf_len(&text), stdout);
        cb_buf_fini(&text);
        return EXIT_SUCCESS;
    case CB_OPTIONS_VERSION:
        cb_version_print("coolbeans-node");
        return EXIT_SUCCESS;
    case CB_OPTIONS_ERROR:
        return refuse(&text);
    }
    if (!options.config.only_check) {
        (void)signal(SIGTERM, exit_now);
        (void)signal(SIGINT, exit_now);
    }
    cb_config_set_log_level(&options.config, options.verbose > 0);
    if (!node_listen_choose(&options, node_listen_lookup, &text)) {
        return refuse(&text);
    }
    cb_buf_fini(&text);
    if (options.config.only_check) {
        return check(&options);
    }
    (void)signal(SIGHUP, SIG_IGN); /* a reload that comes during the start must not end it */
    if (options.no_sync) {
        cb_sync_disable();
    }
    cb_mem_tune();
    /* Each connection costs a descriptor. */
    (void)cb_service_raise_descriptor_limit(); /* what it could not raise stays as it was */
    node_run(&options);
}
