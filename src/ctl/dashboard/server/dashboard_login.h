/* Decides who sent a request to a shared dashboard, and handles logins and logouts.
 *
 * Owns:     the sessions.
 * Threads:  that of the HTTP server. Passwords are checked in libuv's pool. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_LOGIN_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_LOGIN_H

#include "ctl/dashboard/server/dashboard_api.h"
#include "ctl/dashboard/server/dashboard_config.h"
#include "ctl/dashboard/server/dashboard_sessions.h"

struct dashboard_login {
    const struct dashboard_config *config;
    uv_loop_t *loop;
    struct dashboard_sessions sessions;
    unsigned n_checks;       /* passwords that are being checked */
    uv_fs_poll_t users_poll; /* ends the sessions of removed users, also if they send no request */
};

/* Call it once, before the loop runs. */
void dashboard_login_start(struct dashboard_login *l);
/* Sets the call's name and user, and returns true. Otherwise it replies to the request itself. */
bool dashboard_login_admit(struct dashboard_login *l, struct dashboard_call *call);

#endif
