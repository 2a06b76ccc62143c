/* Runs a node and a proxy as children, restarts them, and stops them in order. It also does the
 * duties of process 1: it handles signals and reaps orphans.
 *
 * The daemons report readiness as they do to systemd (sd_notify), and the proxy gets its listening
 * sockets the same way (sd_listen_fds). Clients therefore wait while the proxy restarts.
 * Owns:     the children, which the kernel kills if this process dies; the signal mask.
 * Threads:  one, and the process must have no other: children run code between fork and exec.
 * Errors:   exit statuses, and log lines. */
#ifndef CB_CTL_CMD_SERVE_SUPERVISOR_H
#define CB_CTL_CMD_SERVE_SUPERVISOR_H

#include <sys/types.h>

#include "common/sys/cb_feed.h"
#include "ctl/local/ctl_args.h"

struct supervisor_child {
    const char *name;
    struct ctl_args args;
    pid_t pid; /* 0: not running */
    bool is_ready, was_ever_ready;
    bool is_held;      /* it starts, and then waits in cb_service_wait_for_release */
    int status;        /* of the last exit, as a shell reports it */
    unsigned failures; /* consecutive short runs */
    uint64_t ready_ns, restart_ns;
    uint64_t kill_ns; /* while it is being stopped */
};

struct supervisor {
    /* The caller sets these, and the `args` of both daemons. */
    struct cb_listen listeners;
    bool are_listeners_chosen; /* by -l, so they may stay open beside namespaces */
    int lock;                  /* every child inherits it; -1: none */
    const char *config_dir;
    bool is_temporary;            /* nothing needs saving, so a stop kills the daemons */
    char address[CB_ADDRESS_MAX]; /* of the first listener, for the log */
    /* Called when the node is first ready, and then every second until it returns true. */
    bool (*after_ready)(struct supervisor *s);
    /* Called when the node has exited with CB_EXIT_FOR_GOOD. Returns true to keep the proxy. */
    bool (*outlives_node)(struct supervisor *s);

    struct supervisor_child node, proxy, task;
    struct supervisor_child dashboard; /* runs if it has `args`; its failures stop nothing else */
    /* A temporary server keeps its listeners, so that a test can reuse the port after a SIGKILL.
     * The kernel kills the proxy only a moment later. */
    struct cb_feed feeds[CB_LINK_LISTENERS_MAX];
    size_t n_feeds;
    int signals, notifications;
    char notify_socket[32];
    bool is_stopping, is_draining;
    bool is_hurried;   /* a second stop signal has come */
    bool is_node_gone; /* it is not restarted */
    int exit_status;
};

/* From here on, signals take effect only inside the functions below. supervisor_close is needed
 * either way. */
CB_MUST_USE bool supervisor_open(struct supervisor *s, struct cb_buf *error);
void supervisor_close(struct supervisor *s);

/* Runs `task` in a child process and returns its exit status. A stop signal kills the child and
 * sets `is_stopping`, so a task must be safe to interrupt. */
int supervisor_run_task(struct supervisor *s, int (*task)(void *data), void *data);
/* Runs the daemons until a stop signal or a failure that a restart does not fix. Returns this
 * process's exit status. */
int supervisor_run(struct supervisor *s);

#endif
