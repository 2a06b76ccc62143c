/* The dashboard's options, and the checks that keep a shared one from starting without protection.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_CONFIG_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_CONFIG_H

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

#define DASHBOARD_DEFAULT_LISTEN "127.0.0.1:11305"
#define DASHBOARD_SECRET_HEADER "X-Coolbeans-Secret"
#define DASHBOARD_URL_MAX 255
#define DASHBOARD_SECRET_MAX 255

struct dashboard_config {
    uint64_t port;
    bool expose;
    const char *listen, *public_url, *users, *admins, *user_header, *secret_file;

    /* Set by dashboard_config_load. */
    bool is_shared;
    char address[CB_ADDRESS_MAX];
    char origin[DASHBOARD_URL_MAX + 1]; /* as browsers send it; empty without --public-url */
    char path[DASHBOARD_URL_MAX + 1];   /* of --public-url, without a final slash */
    char secret[DASHBOARD_SECRET_MAX + 1];
};

CB_MUST_USE bool dashboard_config_load(struct dashboard_config *c, struct cb_buf *error);
bool dashboard_config_is_admin(const struct dashboard_config *c, const char *name);

#endif
