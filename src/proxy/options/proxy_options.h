/* The options of coolbeans-proxy, in beanstalkd's words where it has them.
 *
 * Owns:     nothing; strings are those of argv, or lie in the struct.
 * Threads:  one.
 * Errors:   one line that says what is wrong and how to mend it. */
#ifndef CB_PROXY_OPTIONS_PROXY_OPTIONS_H
#define CB_PROXY_OPTIONS_PROXY_OPTIONS_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_config.h"
#include "common/tls/tls.h"
#include "proxy/options/proxy_namespace.h"

#define PROXY_ADDRESSES_MAX (2 * CB_OPTION_LIST_MAX)
/* Without --drain-timeout a stop closes the clients at once, as beanstalkd does. */
#define PROXY_DRAIN_UNSET UINT64_MAX
#define PROXY_DRAIN_RESTART_S 10
#define PROXY_DRAIN_SERVE_S 8 /* Docker kills a container 10 s after its stop signal */

struct proxy_options {
    /* As given. */
    struct cb_config config;
    struct tls_config tls;
    struct cb_option_list nodes_given;
    const char *cluster_id;       /* NULL: the proxy picks its cluster */
    const char *name;             /* NULL: one that the proxy makes */
    const char *state_dir;        /* NULL: what the service manager says, if it does */
    struct cb_option_list listen; /* all three empty: the default listener, without TLS */
    struct cb_option_list listen_tls;
    struct cb_option_list namespaces_given;
    struct tls_config client_tls;
    uint64_t drain_timeout_ns;
    uint64_t port;
    uint64_t job_size_max;
    const char *http; /* NULL: none */
    char http_address[CB_ADDRESS_MAX];
    const char *migrate_from; /* NULL: no migration */
    bool early_delete;
    bool no_io_uring;
    const char *user;
    uint64_t verbose;
    const char *ready_file;
    const char *binlog_dir;
    const char *binlog_sync_ms;
    const char *binlog_size;
    bool binlog_no_sync;
    bool binlog_no_compact;
    bool binlog_compact;
    /* Made of it. */
    const char *nodes[CB_CLUSTER_NODES_MAX];
    char node_texts[CB_CLUSTER_NODES_MAX][CB_ADDRESS_MAX]; /* what `nodes` point to */
    uint32_t n_nodes;
    uint64_t cluster;                              /* of `cluster_id`, or 0 */
    struct cb_addr addresses[PROXY_ADDRESSES_MAX]; /* of `listen`, then of `listen_tls` */
    size_t n_addresses;
    struct cb_addr default_address; /* from the environment */
    bool has_default_address;
    struct proxy_namespace namespaces[CB_OPTION_LIST_MAX];
    bool job_size_clamped;
    bool ignores_binlog; /* some of beanstalkd's options about its log were given */
};

/* `text` receives the help or the error. */
CB_MUST_USE enum cb_options_result
proxy_options_parse(struct proxy_options *o, int argc, char **argv, struct cb_buf *text);

/* For a reload: parses the flags of `o` and the present file into the zeroed `fresh`. Returns false
 * if they are invalid. */
CB_MUST_USE bool proxy_options_parse_again(const struct proxy_options *o,
                                           struct proxy_options *fresh,
                                           struct cb_buf *error);
/* Sets the log level, copies the reloadable options to `o`, and logs which have changed. */
void proxy_options_take_up(struct proxy_options *o, const struct proxy_options *fresh);

#endif
