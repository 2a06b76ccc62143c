/* `coolbeans serve`: a node and a proxy in the place of one beanstalkd process. The directory is
 *
 *     DIR/binlog.N, DIR/lock       beanstalkd's files, which are only read
 *     DIR/coolbeans/serve.lock     see ctl/local/ctl_served.h
 *     DIR/coolbeans/imported       identifies the binlog that was imported; see serve_import.c
 *     DIR/coolbeans/local.pem      the key and certificate of serve_private.c
 *     DIR/coolbeans/node           the node's data
 *
 * Owns:     the locks and listening sockets, until the command ends.
 * Threads:  one.
 * Errors:   false with one line in `error`. After a stop signal, false with no error. */
#ifndef CB_CTL_CMD_SERVE_SERVE_H
#define CB_CTL_CMD_SERVE_SERVE_H

#include "ctl/cmd/serve/supervisor.h"
#include "ctl/local/ctl_served.h"
#include "ctl/pki/files.h"

struct serve_options {
    const char *data_dir, *listen, *job_size_max, *user, *log_level;
    uint64_t port, verbose;
    const char *name, *cluster, *tls_cert, *tls_key, *tls_ca;
    const char *node_options, *proxy_options, *dashboard;
    bool insecure, allow_partial, health, version, temporary;
    bool ignored_flag;
    const char *ignored_value;
};

struct serve {
    const struct serve_options *options;
    struct cb_buf *error;
    struct supervisor supervisor;
    struct ctl_served served;
    struct path home, node_dir; /* DIR/coolbeans and DIR/coolbeans/node */
    struct path identity;       /* DIR/coolbeans/local.pem */
    const char *name;
    const char *host;  /* of the clients' listener; NULL: loopback */
    struct path self;  /* NAME=HOST:PORT */
    struct path nodes; /* the HOST:PORT of all members, with commas */
    unsigned n_members;
    bool has_cluster_option; /* the proxy's arguments have --cluster-id */
    bool is_proxy_unchecked; /* it was started without that, and its cluster is unknown */
    int beanstalkd_lock;     /* -1: none */
    int temporary_lock;      /* -1: none */
};

/* Creates and locks the directory, and keeps beanstalkd from starting on it. `served` then has the
 * absolute path, and the addresses of the last run. */
CB_MUST_USE bool serve_dir_open(struct serve *s, const char *dir);
/* Sets the error for a file that this user cannot `verb`, from errno. Returns false. */
bool serve_dir_fail(const struct serve *s, const char *verb, const char *path);

/* Like serve_dir_open, for a new directory in $TMPDIR. Removes those of killed servers. */
CB_MUST_USE bool serve_temporary_open(struct serve *s);
/* Removes the directory, if serve_temporary_open has created it. The daemons must have exited. */
void serve_temporary_close(struct serve *s);

/* Sets `served.is_private`, and creates the identity if that is needed. */
CB_MUST_USE bool serve_private_prepare(struct serve *s);

/* Makes the proxy follow only `served.cluster`. Returns false if it has to be called again. */
bool serve_member_bind_proxy(struct serve *s);
/* Returns true if the proxy should continue after the node has exited for good. */
bool serve_member_outlives_node(struct serve *s);

/* Imports the directory's binlog, unless there is none or it was imported before. */
CB_MUST_USE bool serve_import(struct serve *s, bool *has_imported);

#endif
