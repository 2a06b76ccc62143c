/* The rules of one parallel worker of `coolbeans work`, as a state machine: a connection that runs
 * one job at a time (docs/reference/work.md). It has no socket, process or clock; see work_link.h.
 *
 * Owns:     nothing.
 * Threads:  one for each slot. */
#ifndef CB_CTL_CMD_WORK_WORK_SLOT_H
#define CB_CTL_CMD_WORK_WORK_SLOT_H

#include <stdint.h>

/* Limits a waiting reserve, so that a slot notices a host that has vanished. */
#define WORK_RESERVE_S 300
/* Limits the wait for a reply. A proxy without a leader closes its connections after 24 s. */
#define WORK_REPLY_S 60

enum work_action {
    WORK_WAIT,    /* for an event, or until wake_ns */
    WORK_CLOSE,   /* the connection */
    WORK_START,   /* the command; work_slot_on_exit follows */
    WORK_FINISH,  /* with the job; `outcome` and `is_confirmed` describe its end */
    WORK_GIVE_UP, /* drop all standard output, stop all slots, and exit with a failure */
    WORK_EXIT,
    /* Requests. work_slot_on_reply or work_slot_on_close follows each. Only a delete can follow a
     * touch that is in flight. */
    WORK_CONNECT, /* the caller limits its time */
    WORK_GREET,   /* the next request of the handshake */
    WORK_RESERVE,
    WORK_STATS,
    WORK_TOUCH,
    WORK_RESERVE_JOB,
    WORK_DELETE,
    WORK_RELEASE,
    WORK_BURY,
    WORK_HAND_BACK, /* bury and kick: unlike a release or a close, that is no failed attempt */
};

/* The reply to stats-job. */
struct work_stats {
    uint64_t pri, ttr_ns, reserves, releases, timeouts, buries, kicks;
    uint64_t max_attempts;    /* 0: no policy would stop a job that always fails */
    uint64_t attempts_before; /* of a dead letter, in earlier tubes; they use up no tries */
    bool is_reserved, is_buried;
};

enum work_reply {
    WORK_OK,
    WORK_NOT_FOUND,
    WORK_REFUSED,
    WORK_OTHER_JOB,  /* reserve-job returned another body: after an update, or a reset of the ids */
    WORK_INCOMPLETE, /* the handshake has a further request */
    WORK_PROBE_KEPT, /* and even a stop must send that, because it deletes a job */
};

enum work_exit {
    WORK_SUCCEEDED,
    WORK_FAILED,
    WORK_REJECTED, /* it has exited with --bury-status */
    WORK_STOPPED,
    WORK_NOT_STARTED,
};

/* When a command gets SIGTERM and SIGKILL. */
struct work_deadline {
    uint64_t term_ns, kill_ns;
};

/* The standard output of `work`, as one slot sees it. */
struct work_output {
    enum work_stream {
        WORK_STREAM_OK,
        WORK_STREAM_FAILING, /* a write has failed, and is being retried */
        WORK_STREAM_CLOSED,  /* nothing more will be written */
    } stream;
    bool is_unwritten; /* some output of the slot's last command */
    bool is_full;      /* and that command must wait with the rest */
    bool is_stalled;   /* and nothing is being written */
};

struct work_slot_job {
    enum { WORK_NO_JOB, WORK_NEW, WORK_PENDING, WORK_RUNNING, WORK_ENDED } phase;
    enum {
        WORK_NOT_HELD, /* there is no job */
        WORK_TAKEN,    /* reserved, but `stats` is not current yet */
        WORK_HELD,
        WORK_DETACHED, /* its connection has closed */
        WORK_FREE,     /* reserve-job can take it back */
        WORK_FOREIGN,  /* reserve-job has taken another job with its id */
        WORK_LOST,
    } hold;
    struct work_stats stats;
    uint64_t touched_ns;          /* its TTR began no earlier */
    uint64_t unanswered_ns;       /* a touch before its delete was sent then, and got no reply */
    uint64_t timeout_ns, lost_ns; /* when its command must stop for that reason */
    uint64_t timeout_left_ns;     /* while the timeout is paused; otherwise 0 */
    enum work_action outcome;     /* the request that ends it; WORK_WAIT: none yet */
    bool is_confirmed;
};

/* Set the first three fields, and zero the others. */
struct work_slot {
    uint64_t tries;      /* 0: never bury */
    bool follows_policy; /* a job's max_attempts replaces `tries` */
    uint64_t timeout_ns; /* 0: none */
    bool is_stopping;    /* set by the caller: start no further job */
    bool must_yield;     /* set by the caller: another slot is taking its job back */
    uint64_t resume_ns;  /* set by the caller: see work_streak.h */

    struct work_output output;
    enum { WORK_OFFLINE, WORK_GREETING, WORK_ONLINE } connection;
    bool has_probe, has_given_up;
    enum work_action request; /* the last in flight; WORK_WAIT: none */
    bool has_progress;        /* its reply is arriving */
    uint64_t needed_ns;       /* when the time limit of its reply begins */
    bool is_touch_ahead;      /* of that request, and in flight since touch_ahead_ns */
    uint64_t sent_ns, touch_ahead_ns, retry_ns, wake_ns;
    struct work_slot_job job;
};

/* Returns the next action. Call it after each event, until it returns WORK_WAIT. */
enum work_action work_slot_next(struct work_slot *s, uint64_t now_ns);
/* Returns the deadline of the running command. It must hold even if the caller stalls. */
struct work_deadline work_slot_deadline(const struct work_slot *s);
/* Returns true while the slot has a job that it wants to take back. */
bool work_slot_is_detached(const struct work_slot *s);

/* Takes the reply to the oldest request. Reads `stats` only for a successful WORK_STATS. */
void work_slot_on_reply(struct work_slot *s,
                        enum work_action request,
                        enum work_reply reply,
                        const struct work_stats *stats,
                        uint64_t now_ns);
/* Restarts the limit of the reply: a part of a body has arrived, or a reserve's wait is over. */
void work_slot_on_progress(struct work_slot *s, uint64_t now_ns);
void work_slot_on_close(struct work_slot *s, uint64_t now_ns);
/* Reports that all processes of the attempt have exited. `term_ns` is that of the deadline which
 * stopped it. Returns true if the attempt is a failure of the job. */
bool work_slot_on_exit(struct work_slot *s, enum work_exit how, uint64_t term_ns);
/* Reports the output's state; call it before each work_slot_deadline and work_slot_next. Returns
 * true if it turns a success into a failure of the job. */
bool work_slot_on_output(struct work_slot *s, struct work_output output, uint64_t now_ns);

#endif
