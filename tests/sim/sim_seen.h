/* What the applications of a run sent and read, and the properties that follow from that alone.
 * The log only explains an excuse: no check takes its rule from the reference model.
 *
 * Owns:     the records, which last until the run ends. Each list has its newest record first.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_SEEN_H
#define CB_TESTS_SIM_SIM_SEEN_H

#include "sim/sim.h"

#define SEEN_NEVER UINT64_MAX
/* The shortest timeout of a careful producer. A proxy does not notice a shorter gap. */
#define SEEN_PATIENCE_MIN_NS (1300 * CB_NS_PER_MS)

/* The body {"key":KEY,"version":VERSION,"tenant":TENANT,"last":BOOLEAN}. */
struct seen_body {
    uint32_t key, version;
};

static inline bool seen_is_equal(struct seen_body a, struct seen_body b)
{
    return a.key == b.key && a.version == b.version;
}

/* Returns 0 if the body has no tenant. A tenant has several keys, and two are active at times. */
static inline uint32_t seen_tenant(struct seen_body body)
{
    return body.key % 8 == 7 ? 0 : 1 + body.key / 3;
}

/* Returns true if the body makes a last job in a tube with `group-last`. */
static inline bool seen_is_last(struct seen_body body)
{
    return body.version % 4 == 3 || body.version == 8;
}

struct seen_conn {
    struct seen_conn *next;
    uint64_t closed_ns;
    uint64_t noticed_ns;   /* from when its proxy can know of the close */
    uint64_t confirmed_ns; /* when its last answered put or delete was sent */
    bool has_failed;       /* it was lost, or closed with a reply outstanding */
    bool is_orphaned;      /* its proxy's session may have ended before the log had its close */
    bool was_reset;        /* from the client's side */
    uint64_t proxy_confirmed_ns; /* if it is orphaned: `confirmed_ns` of its entire proxy */
};

/* One transmission of a put. A resend is another record, with the same `first_ns`. */
struct seen_put {
    struct seen_put *next;
    const struct seen_conn *conn;
    struct seen_body body;
    uint64_t first_ns, sent_ns, answered_ns;
    uint64_t id;      /* 0: refused, or not answered */
    uint64_t held_id; /* the job that the connection had reserved and not finished */
    bool is_settled;  /* P22 has found its job */
    bool has_excused; /* P22 has let it absorb another put */
    bool is_delayed;
    uint64_t started_ns;    /* P30: its job had run or failed by then */
    uint64_t unfinished_ns; /* P30: its job ran after that */
};

enum seen_how {
    SEEN_RUN,     /* a worker read it from a reserve */
    SEEN_UNREAD,  /* a worker's host accepted it, but the worker ended before it read it */
    SEEN_FAILED,  /* it was found buried or dead-lettered */
    SEEN_CLEARED, /* a clear or the final drain deleted it, or may have */
};

/* A job that a client has seen. */
struct seen_job {
    struct seen_job *next;
    enum seen_how how;
    uint64_t id;
    struct seen_body body;
    uint64_t asked_ns, at_ns;
    uint64_t held_until_ns; /* when the last successful touch, release or bury was sent */

    uint64_t buried_ns; /* when its worker read BURIED; 0: it did not */
    uint64_t peeked_ns; /* when the peek-buried that found it was sent; 0: none did */

    /* Only of a careful worker's run. */
    const struct seen_conn *conn;
    uint64_t effect_ns;  /* 0: it had none */
    uint64_t skipped_ns; /* by which wall clocks put the cluster's clock forward until then */
    bool has_closed, has_lost_conn;
    /* The log tells these two, which show whether a slow reply is excused. */
    struct sim_grant grant;
    bool is_from_before_gap;
};

/* A reserve whose connection ended before its reply was read. */
struct seen_reserve {
    struct seen_reserve *next;
    const struct seen_conn *conn;
    uint64_t sent_ns;
    uint64_t blamed_id; /* the job whose extra reservation P23 has explained by it */
};

/* A reply to stats-job. */
struct seen_stats {
    struct seen_stats *next;
    uint64_t id, asked_ns, at_ns;
    uint64_t reserves, attempts, timeouts;
    bool is_reserved;
    bool is_own; /* a later touch has shown that the client held the job */
};

/* Rules for groups that the operator has sent. They may or may not have been applied. */
struct seen_rules {
    struct seen_rules *next;
    uint64_t sent_ns, replaced_ns;
    uint64_t limit; /* UINT64_MAX: none */
    bool is_ordered;
};

enum seen_use {
    SEEN_ANY_HABITS,
    /* These have careful applications (sim_app_sequence.c). */
    SEEN_LEDGER,     /* each account's entries are ordered */
    SEEN_VERSIONS,   /* each put updates its key */
    SEEN_EQUAL_JOBS, /* equal bodies are separate jobs */
};

/* A tube together with its dead-letter tube. */
struct seen_tube {
    enum seen_use use;
    char ns[8];                     /* of its applications; empty: none */
    char name[24], failed_name[32]; /* as the cluster knows them */
    struct cb_policy policy;
    uint32_t ttr_s;
    bool is_poisoned; /* all its puts have one unique key, and its only worker always dies */
    struct seen_rules *rules;
    struct seen_put *puts;
    struct seen_job *jobs;
    struct seen_reserve *unanswered;
    /* The unanswered reserves since each proxy last replied to one, and the most there were. */
    uint32_t unanswered_in_row[SIM_PROXIES_MAX], most_unanswered;
    struct seen_stats *stats;
};

/* Returns the key's number, or 0 if it is off. */
static inline uint64_t seen_policy(const struct seen_tube *t, enum cb_policy_key key)
{
    return t->policy.values[key].n;
}

/* Returns the last time in that range at which the log did this to the job, or 0. Only an excuse
 * may depend on it, and the time of an expiry, which no client can observe. */
uint64_t seen_incident_ns(const struct sim *s,
                          enum model_incident what,
                          uint64_t job,
                          uint64_t from_ns,
                          uint64_t until_ns);

/* P22: each acknowledged put is followed by a run. */
void seen_check_puts(struct sim *s, struct seen_tube *t);
/* P23: attempts never exceed the runs that can have started. */
void seen_check_attempts(struct sim *s, struct seen_tube *t);
/* P29, P30 and P38: groups keep their limit and their order, and no last job runs early. */
void seen_check_groups(struct sim *s, struct seen_tube *t);
/* P32 and P33: effects keep their order, and an old body does not run after a newer one. */
void seen_check_effects(struct sim *s, const struct seen_tube *t);

#endif
