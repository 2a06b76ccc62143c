/* What page.js asks of the server. Arguments come in the query, answers are JSON.
 *
 * Owns:     the list of the jobs that were counted last.
 * Does not: identify the user, or stay the same between versions: scripts use the commands' --json.
 * Threads:  one; calls block while the cluster is asked.
 * Errors:   a status of 400 or above, and one line of text. */
#ifndef CB_CTL_CMD_DASHBOARD_DASHBOARD_API_H
#define CB_CTL_CMD_DASHBOARD_DASHBOARD_API_H

#include "common/http/http.h"
#include "ctl/cmd/dashboard/dashboard_overview.h"
#include "ctl/cmd/dashboard/dashboard_users.h"

struct dashboard_call {
    struct http_request *request;
    const char *name;                  /* the last part of its path */
    char user[DASHBOARD_NAME_MAX + 1]; /* empty unless the dashboard is shared */
    bool is_admin, has_session;
    struct http_reply reply;
};

/* Returns whether the call changes jobs, or prepares a change. Any thread may call this. */
bool dashboard_api_needs_admin(const struct dashboard_call *call);
/* Sets the call's reply. */
void dashboard_api_answer(struct dashboard_overview *overview, struct dashboard_call *call);

#endif
