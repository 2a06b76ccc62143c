/* The systemd units of the daemons.
 *
 * Owns:     nothing.
 * Threads:  one; calls wait for systemctl.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CMD_SETUP_INSTALL_UNITS_H
#define CB_CTL_CMD_SETUP_INSTALL_UNITS_H

#include "common/tls/tls.h"

bool install_units_is_systemd_running(void);
/* Returns whether systemd runs and the package of that role's daemon is installed. */
bool install_units_have(enum tls_role role);
/* Returns whether a query of systemctl, such as "is-active", succeeds for the role's unit. */
bool install_units_test(const char *verb, enum tls_role role);
bool install_units_have_beanstalkd(void);
/* Prints and runs "systemctl VERB UNIT". */
CB_MUST_USE bool install_units_do(const char *verb, enum tls_role role, struct cb_buf *error);
CB_MUST_USE bool install_units_reload_files(struct cb_buf *error);
/* Runs systemd-sysusers on the file, and returns whether that succeeded. */
CB_MUST_USE bool install_units_create_user(const char *sysusers_path);

#endif
