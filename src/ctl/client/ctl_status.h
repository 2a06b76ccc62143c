/* Asking the nodes of a cluster for their state, all at once.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   a node that does not answer in time is a member that is not alive.
 *
 * The leader evaluates each member's health (node/health). */
#ifndef CB_CTL_CLIENT_CTL_STATUS_H
#define CB_CTL_CLIENT_CTL_STATUS_H

#include <stdint.h>
#include <stdio.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/wire/wire_cluster.h"
#include "ctl/client/ctl_expiry.h"

/* Limits each round trip to a member: TCP, TLS and the request take four. */
#define CTL_STATUS_TIMEOUT_MS 1000

struct ctl_counter {
    char name[CB_NODE_NAME_MAX + 1];
    uint64_t value;
};

struct ctl_member {
    char name[CB_NODE_NAME_MAX + 1]; /* empty while nobody told it */
    char grpc[CB_ADDRESS_MAX];
    /* Where it replied; send requests here. A node on loopback may advertise another address. */
    char dialed[CB_ADDRESS_MAX];
    uint64_t id;
    bool alive;         /* it answered */
    bool has_timed_out; /* no reply came in time, so it may only be slow */
    bool is_loading;    /* it is not alive yet, because it loads its database */
    bool serving;       /* the leader, and it takes requests */
    bool is_member;     /* another one, or itself, says so */
    bool voter;
    char votes[16];  /* voter, standby, spare; empty: not known */
    char role[16];   /* leader, follower, candidate, starting */
    uint64_t leader; /* id of the one that leads, as this one says; 0: none */
    uint64_t term;
    uint64_t commit;
    uint64_t applied;
    char version[32];
    uint32_t level;     /* what it writes; 0: unknown */
    uint32_t level_max; /* what its program understands; the same */
    bool free_known;
    uint64_t free;    /* bytes on the disk of its data directory, while that is known */
    uint64_t reserve; /* its --reserve-space */
    bool puts_refused;
    char waits[CB_WAITS_TEXT_MAX + 1];   /* what a full disk holds up; empty: nothing */
    uint64_t cluster;                    /* the identity of its cluster; 0: it has not told */
    char trouble[CB_WAITS_TEXT_MAX + 1]; /* why it does not count now; empty: it does, if a voter */
    char problem[CB_WAITS_TEXT_MAX + 1]; /* leader only: why puts are refused or held back */
    char not_ready[CB_WAITS_TEXT_MAX + 1]; /* the node's own reason, as in /readyz */
    char tls_error[CB_WAITS_TEXT_MAX + 1]; /* why this tool's TLS handshake with it failed */
    char misplaced[CB_WAITS_TEXT_MAX + 1]; /* it replied at another member's address: a message */
    char tls_mode[WIRE_TLS_MODE_MAX];      /* empty: no TLS, or a release that does not report it */
    struct cb_pending pending;
    struct cb_trust trust;
    enum cb_installation installation;
    char data_dir[WIRE_DATA_DIR_MAX]; /* empty: unknown */
    uint64_t replied_id;              /* differs from `id` if another node has taken its address */
    bool has_moved;                   /* see ctl_repair_find_moved */
    bool clock_known;
    int64_t clock_ms;        /* of its wall clock before this machine's */
    uint64_t clock_doubt_ms; /* it may be that much more or less */
    struct ctl_counter counters[CB_STATUS_COUNTERS_MAX];
    unsigned n_counters;
};

/* Of one cluster: that of the first node in the list that tells which it belongs to. */
struct ctl_status {
    struct ctl_member members[CB_CLUSTER_NODES_MAX];
    unsigned n;
    uint64_t cluster; /* 0: nobody has told */
    /* Those that were asked and belong to another one. */
    struct ctl_member strangers[CB_CLUSTER_NODES_MAX];
    unsigned n_strangers;
    uint64_t led_term; /* of the leader that has said who the members are; 0: none has */
    char leader[CB_NODE_NAME_MAX + 1]; /* of the one that serves; empty when none does */
    bool is_judged;                    /* by the leader: the members' troubles, and this: */
    unsigned survives;                 /* so many further members may fail; 0 without a leader */
    struct ctl_expiry expiry;
    const char *given_nodes; /* the caller may set it to its --nodes, which advice then repeats */
};

/* Asks the node at each address. Members that only others know of are in the result too.
 * A member gets the user's --timeout instead of `timeout_ms`, until a leader finds it unhealthy. */
void ctl_status_ask(struct ctl_status *s,
                    const char *const *addresses,
                    unsigned n,
                    unsigned timeout_ms);

/* The same for a command that only reads jobs or needs the leader. It hardly waits
 * for an unhealthy or former member that does not accept the connection. */
void ctl_status_ask_running(struct ctl_status *s,
                            const char *const *addresses,
                            unsigned n,
                            unsigned timeout_ms);

/* As ctl_status_ask, and again for a moment while the leader's verdict on a member differs from
 * what this host sees. */
void ctl_status_ask_closely(struct ctl_status *s,
                            const char *const *addresses,
                            unsigned n,
                            unsigned timeout_ms);

/* Fills in who leads and, unless the leader has said it, who does not count and how many failures
 * are survived. */
void ctl_status_conclude(struct ctl_status *s);
/* Returns the leader's verdict. Meaningful only if there is a leader. */
bool ctl_status_is_healthy(const struct ctl_member *m);
/* Returns true if the member's reply gets the whole of an explicit --timeout. */
bool ctl_status_is_awaited(const struct ctl_status *s, const struct ctl_member *m);
/* Returns why a command must not rely on the member, or NULL. The leader's verdict can be seconds
 * old, so the member must also reply to this host and follow that leader. */
const char *ctl_status_doubt(const struct ctl_status *s, const struct ctl_member *m);
/* So many members with a vote count, beyond the majority that is needed; less than 0: too few. */
int ctl_status_margin(const struct ctl_status *s);
/* The same without that member. */
int ctl_status_margin_without(const struct ctl_status *s, const struct ctl_member *m);
/* NULL: nobody serves. */
const struct ctl_member *ctl_status_leader(const struct ctl_status *s);
/* Returns true if some node is loading its database. */
bool ctl_status_has_loading(const struct ctl_status *s);
/* Returns the member that others follow although it did not reply to this host, or NULL. `witness`
 * receives one of those followers. */
const struct ctl_member *ctl_status_hidden_leader(const struct ctl_status *s,
                                                  const struct ctl_member **witness);
/* Appends that the member with the id `member` has the maintenance lease. */
void ctl_status_describe_lease(const struct ctl_status *s,
                               uint64_t member,
                               uint64_t left_s,
                               struct cb_buf *out);
/* By how much the clock of `m` is ahead of the leader's, or the first that is known; 0 when that is
 * less than a second, or in doubt. */
int64_t ctl_status_clock_off_ms(const struct ctl_status *s, const struct ctl_member *m);
/* Returns the member for whose database commands have lately waited, or NULL. */
const struct ctl_member *ctl_status_slow_database(const struct ctl_status *s);
/* Returns why the leader refuses or holds back puts, or "" if it accepts them or there is none. */
const char *ctl_status_problem(const struct ctl_status *s);
/* Appends that `what` needs `level`, and names the running members that do not support it. */
void ctl_status_advise_upgrade(const struct ctl_status *s,
                               const char *what,
                               uint32_t level,
                               struct cb_buf *out);
/* Appends the error for a cluster below CB_VERSION_LOWEST_LEVEL, with both ways to upgrade it. */
void ctl_status_explain_old_cluster(uint32_t level, struct cb_buf *out);
/* Returns the Raft role, or "down", "loading" or "tls-error" for a member that is not alive. */
const char *ctl_status_role(const struct ctl_member *m);
/* Returns why the member is unhealthy, or "" if no reason is known. */
const char *ctl_status_trouble(const struct ctl_member *m);
/* Returns the counter's value, or 0 if the member does not report it. */
uint64_t ctl_status_value(const struct ctl_member *m, const char *name);
/* NULL: it has not told that one. */
const struct ctl_counter *ctl_status_counter(const struct ctl_member *m, const char *name);

/* Requests one node's complete status. `out` is zeroed, and needs wire_status_fini either way. */
CB_MUST_USE bool
ctl_status_fetch(const char *address, uint64_t timeout_ns, struct wire_status *out);
/* The same without the user's --timeout, for a node that may be dead. */
CB_MUST_USE bool
ctl_status_probe(const char *address, uint64_t timeout_ns, struct wire_status *out);
/* Returns the address of a beanstalkd whose jobs a proxy of this leader serves, or NULL. */
const char *ctl_status_migration(const struct wire_status *leader);
/* Warns of those jobs on stderr, since a command that reads the nodes cannot see them. */
void ctl_status_warn_of_migration(const struct wire_status *leader);

#endif
