/* Writes advice that fits the installation. A message names an action in braces, as in "on {name},
 * {start node}", and cb_advice.def has that action's command for each kind of installation.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   none; an unknown action is a bug. */
#ifndef CB_COMMON_SYS_CB_ADVICE_H
#define CB_COMMON_SYS_CB_ADVICE_H

#include "common/base/cb_buf.h"

/* The systemd units, `coolbeans serve` and the Helm chart set this for their daemons. */
#define CB_INSTALLATION_VARIABLE "COOLBEANS_INSTALLATION"
/* Size of a kind's name with its NUL. */
#define CB_INSTALLATION_MAX 16

enum cb_installation {
    CB_INSTALLATION_UNKNOWN, /* not reported; its advice is that of the packages */
    CB_INSTALLATION_PACKAGES,
    CB_INSTALLATION_TARBALL,
    CB_INSTALLATION_SOURCE, /* systemd units from `cmake --install` */
    CB_INSTALLATION_SERVE,
    CB_INSTALLATION_KUBERNETES,
    CB_INSTALLATION_MANUAL, /* the operator's own scripts or containers start the daemons */
    CB_INSTALLATION_END
};

/* Returns the kind that the variable names, or else CB_INSTALLATION_MANUAL. */
enum cb_installation cb_installation_own(void);
const char *cb_installation_name(enum cb_installation kind);
/* Returns CB_INSTALLATION_UNKNOWN for "", and CB_INSTALLATION_MANUAL for a later release's name. */
enum cb_installation cb_installation_parse(const char *name);

/* The node or proxy that the advice is about. A text that is NULL or empty is written as a
 * placeholder in upper case. */
struct cb_advice {
    enum cb_installation kind;
    const char *name;     /* {name}: the member's name, or the proxy's host */
    const char *address;  /* {address}: the member's gRPC address, or the proxy's migrate-from */
    const char *data_dir; /* {dir} */
    const char *nodes;    /* {nodes}: a value for the tool's --nodes; NULL: it needs none */
    bool needs_force;     /* {force}: the cluster has no quorum without this member */
};

/* Appends `text` with its actions filled in. A command becomes "run 'COMMAND'". */
void cb_advice_append(struct cb_buf *out, const struct cb_advice *a, const char *text);
/* Appends one action, such as "{start node}", as indented lines below a numbered step: commands are
 * indented by 7 spaces and can be pasted into a shell, and instructions by 5. */
void cb_advice_append_lines(struct cb_buf *out, const struct cb_advice *a, const char *action);

#endif
