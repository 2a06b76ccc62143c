/* What page.js asks of the server. Arguments come in the query, answers are JSON.
 *
 * Owns:     nothing.
 * Does not: identify the user, or stay the same between versions: scripts use the commands' --json.
 * Threads:  one; calls block while the cluster is asked.
 * Errors:   a status of 400 or above, and one line of text. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_API_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_API_H

#include "common/http/http.h"
#include "ctl/dashboard/monitor/dashboard_overview.h"
#include "ctl/dashboard/server/dashboard_users.h"
#include "ctl/jobs/jobs_move.h"

struct dashboard_call {
    struct http_request *request;
    const char *name;                  /* the last part of its path */
    char user[DASHBOARD_NAME_MAX + 1]; /* empty unless the dashboard is shared */
    bool is_admin, has_session;
    struct http_reply reply;
};

/* The arguments of any request. Texts that are NULL select all jobs. */
struct dashboard_args {
    const struct dashboard_call *call;
    struct dashboard_overview *overview;
    enum cb_op op;       /* that the route counts or applies */
    bool spares_planned; /* as in struct ctl_action */
    bool wants_history, wants_all, allows_partial;
    const char *tube, *filter;
    const char *contains; /* a part of a schedule's name */
    const char *grep, *group, *schedule;
    bool is_search; /* `grep` also matches as --where does */
    uint32_t state, condition, order, sort, seconds;
    uint64_t id, from, list, kicks, reserves, fingerprint;
    struct ctl_period period; /* of a job's last failure, or of its end */
    uint64_t kind;            /* of failed jobs, as dashboard_get_failures gives it; 0: any */
    uint64_t expected;        /* the schedule's manual runs, as the page saw them */
    const char *to;           /* the new tube of a move, or NULL */
    struct jobs_move *move;   /* and its other values */
};

/* Returns whether the call makes or prepares a change. Any thread may call this. */
bool dashboard_api_needs_admin(const struct dashboard_call *call);
/* Sets the call's reply. */
void dashboard_api_answer(struct dashboard_overview *overview, struct dashboard_call *call);

#endif
