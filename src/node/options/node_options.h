/* The options of coolbeans-node, from its command line and its configuration file, checked.
 *
 * Owns:     nothing; strings are those of argv, or lie in the struct.
 * Threads:  one.
 * Errors:   one line that says what is wrong and how to mend it. */
#ifndef CB_NODE_OPTIONS_NODE_OPTIONS_H
#define CB_NODE_OPTIONS_NODE_OPTIONS_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/sys/cb_config.h"
#include "common/tls/tls.h"
#include "node/roster/roster.h"

/* A size that was not given and has no fixed default. */
#define NODE_OPTION_UNSET UINT64_MAX
/* The smallest supported memory limit. */
#define NODE_MEMORY_LIMIT_MIN (192 * CB_MIB)

struct node_options {
    struct cb_config config;
    struct tls_config tls;
    const char *name;
    const char *data_dir;
    struct cb_option_list cluster_given;
    struct cb_option_list join_given;
    const char *join_text; /* the first of them; NULL: --cluster */
    const char *listen_text;
    const char *http; /* NULL: none */
    char http_address[CB_ADDRESS_MAX];
    const char *ready_file; /* NULL: none */
    bool insecure;
    bool no_sync;
    uint64_t verbose;
    uint64_t election_ms;
    uint64_t heartbeat_ms;
    uint64_t session_timeout_ns;
    uint64_t jobs_max;   /* of the cluster; 0: no bound */
    uint64_t bytes_max;  /* the same */
    uint64_t io_threads; /* 0: by the number of cores */
    uint64_t scrub_rate; /* bytes a second; 0: none */
    uint64_t scrub_period_ns;
    uint64_t history_bytes;
    uint64_t reserve_space; /* bytes that a majority of the disks keeps free; 0: none */
    uint64_t body_cache;    /* bytes; 0: no bound; or NODE_OPTION_UNSET */
    uint64_t memory_limit;  /* bytes, or NODE_OPTION_UNSET */

    /* --cluster, which counts for the first start alone: after that the cluster knows. */
    struct roster_member members[CB_CLUSTER_NODES_MAX]; /* sorted by name */
    size_t n_members;
    size_t self;      /* place of `name` in them */
    uint64_t cluster; /* digest of the sorted names; 0: --join */
    /* --join: members of a cluster that exists, which counts until this node is one of them. */
    char join[CB_CLUSTER_NODES_MAX][CB_ADDRESS_MAX];
    size_t n_join;
    /* The first address that may be a host's name: see node_listen.h. */
    char listen_grpc[CB_ADDRESS_MAX];
    char listen_raft[CB_ADDRESS_MAX];
};

/* CB_OPTIONS_ERROR: `text` is the sentence; HELP, VERSION: what to print. */
enum cb_options_result
node_options_parse(struct node_options *o, int argc, char **argv, struct cb_buf *text);

/* For SIGHUP: reads the file again, sets the level of the log and changes the reloadable options in
 * `o`, which the caller puts into effect. A file that will not do changes nothing. Logs either. */
void node_options_reload(struct node_options *o);

/* Whether gRPC and raft may listen on other addresses than loopback. */
bool node_options_may_listen_outside(const struct node_options *o);
/* Why one may not listen there without --insecure. */
void node_options_explain_insecure(const char *address, struct cb_buf *error);
/* Gives cb_recovery_advice this node's values. `roster` has the members, once they are known. */
void node_options_set_recovery(const struct node_options *o, const struct roster *roster);

#endif
