/* The one definition of health: each member's health, the cluster's fault tolerance, and whether
 * the cluster accepts puts. Status, readiness probes, metrics and the tool all report it.
 *
 * A member is healthy when it has a vote, has in its log what is committed, can write more, and
 * could lead. A member in doubt is unhealthy.
 * Owns:      nothing: facts go in, verdicts and sentences come out.
 * Does not:  know where the facts come from (members_health.c gathers them on the leader).
 * Threads:   any.
 * Errors:    none. */
#ifndef CB_NODE_JUDGE_JUDGE_H
#define CB_NODE_JUDGE_JUDGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/cb_buf.h"

#define JUDGE_NEVER UINT64_MAX

/* In so many election timeouts several heartbeats are answered; and in so many a member that gets
 * along has what was committed before. */
#define JUDGE_SILENT_ELECTIONS 3
#define JUDGE_LATE_ELECTIONS 6
/* One that Raft hears may miss some questions before that means something. */
#define JUDGE_MISSED 3
/* Requests that wait this long in the leader are reported as held back. */
#define JUDGE_HELD_MS 2000

/* What came back when the member's gRPC port was asked who is there. */
enum judge_word {
    JUDGE_WORD_UNKNOWN, /* it was not asked lately */
    JUDGE_WORD_NONE,    /* nothing */
    JUDGE_WORD_OTHER,   /* that is not this member: a new directory, or another cluster's */
    JUDGE_WORD_ITS,
};

struct judge_member {
    const char *name;
    const char *grpc, *raft; /* HOST:PORT */
    bool is_self;            /* the leader, of whom only the room is looked at */
    bool is_voter;
    /* Over Raft. */
    uint64_t election_ms;
    uint64_t silent_ms; /* since it answered; JUDGE_NEVER */
    uint64_t late_ms;   /* since it had what was committed a moment before; JUDGE_NEVER */
    uint64_t behind;    /* entries that are committed and not in its log */
    bool is_fetching;   /* the state */
    bool is_log_full;
    /* Over gRPC. */
    enum judge_word word;
    unsigned missed;             /* so many questions in a row had no answer */
    const char *handshake_error; /* of the last request; NULL: it did not fail that way */
    uint64_t stalled_ms;         /* how long its disk has stalled; 0: it has not */
    bool is_certificate_expired;
    const char *unreached_name; /* a voter that answers the leader but not this member; or NULL */
    bool free_known;            /* of JUDGE_WORD_ITS alone */
    uint64_t free;
    uint64_t reserve; /* what is to be free: below that it keeps puts from being taken */
};

enum judge_verdict {
    JUDGE_COUNTS,
    JUDGE_NO_VOTE,
    JUDGE_DOWN,
    JUDGE_REPLACED,  /* another node answers at its address */
    JUDGE_FULL,      /* it takes no part, or does not follow, for want of room */
    JUDGE_CUT_OFF,   /* it runs, and Raft does not reach it */
    JUDGE_FETCHES,   /* the state */
    JUDGE_LATE,      /* it answers and does not follow */
    JUDGE_LOW,       /* it follows, and has too little room for puts */
    JUDGE_UNREACHED, /* it follows, and proxies would not reach it if it led */
    JUDGE_STALLED,   /* its log or database does not complete operations */
    JUDGE_HANDSHAKE, /* it runs, and TLS connections to it fail */
    JUDGE_EXPIRED,   /* its certificate: only existing connections still work */
    JUDGE_APART,     /* it could not elect a leader together with another follower */
    JUDGE_VERDICTS
};

enum judge_verdict judge_member(const struct judge_member *m);
/* Appends a sentence without its end: what is wrong, and what to do. Nothing for JUDGE_COUNTS. */
void judge_say(const struct judge_member *m, enum judge_verdict verdict, struct cb_buf *out);
/* So many further members may fail, whichever, and the others serve. */
unsigned judge_survives(const struct judge_member *members, size_t n);
/* Returns true if the member should pass its readiness probe. Low disk space does not fail it:
 * workers must still reach a full cluster to drain it. Nor does a follower that it cannot reach,
 * which may be the one at fault. */
bool judge_is_ready(enum judge_verdict verdict);

/* How the leader serves puts. */
struct judge_service {
    bool is_short;            /* of disk space or memory */
    const char *lacks_memory; /* name of the member that is the cause; NULL: disk space is */
    bool is_at_limits;
    uint64_t delay_ms;
};

/* Appends why the cluster refuses or holds back puts, or nothing if it accepts them. */
void judge_say_problem(const struct judge_service *service, struct cb_buf *out);

#endif
