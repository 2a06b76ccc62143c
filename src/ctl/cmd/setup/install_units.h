/* The systemd units of the daemons.
 *
 * Owns:     nothing.
 * Threads:  one; calls wait for systemctl.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CMD_SETUP_INSTALL_UNITS_H
#define CB_CTL_CMD_SETUP_INSTALL_UNITS_H

#include "common/tls/tls.h"

/* systemd runs, and the package of that role's daemon is installed. */
bool install_units_have(enum tls_role role);
/* `verb` is systemctl's. Prints the command. */
CB_MUST_USE bool install_units_do(const char *verb, enum tls_role role, struct cb_buf *error);

#endif
