/* What an operator changes: a member is added, moved, removed or replaced, or another one leads.
 * Each looks first whether that can be and does no harm (ctl_look.h).
 *
 * Owns:     nothing.
 * Threads:  one; they block until it is done.
 * Errors:   enum cli_exit and a sentence. */
#ifndef CB_CTL_CMD_MEMBERS_CTL_OPERATE_H
#define CB_CTL_CMD_MEMBERS_CTL_OPERATE_H

#include "ctl/client/ctl_change.h"

struct ctl_operate_options {
    FILE *notes;  /* receives a line for each completed step */
    bool no_wait; /* for the vote of a new member */
    bool force;   /* also what leaves the cluster worse off */
};

/* `words` are the operands of the command, ended by NULL; there are as many as it needs. */
typedef enum cli_exit (*ctl_operate_fn)(const struct ctl_targets *t,
                                        const struct ctl_operate_options *o,
                                        char **words,
                                        struct cb_buf *error);

/* NAME=HOST:PORT */
enum cli_exit ctl_operate_add(const struct ctl_targets *t,
                              const struct ctl_operate_options *o,
                              char **words,
                              struct cb_buf *error);
/* NAME */
enum cli_exit ctl_operate_remove(const struct ctl_targets *t,
                                 const struct ctl_operate_options *o,
                                 char **words,
                                 struct cb_buf *error);
/* NAME NEW=HOST:PORT */
enum cli_exit ctl_operate_replace(const struct ctl_targets *t,
                                  const struct ctl_operate_options *o,
                                  char **words,
                                  struct cb_buf *error);
/* NAME=HOST:PORT... */
enum cli_exit ctl_operate_move(const struct ctl_targets *t,
                               const struct ctl_operate_options *o,
                               char **words,
                               struct cb_buf *error);
/* [NAME] */
enum cli_exit ctl_operate_transfer(const struct ctl_targets *t,
                                   const struct ctl_operate_options *o,
                                   char **words,
                                   struct cb_buf *error);

/* Prints how much of the state or the log a new member has. The cluster has a leader. */
void ctl_operate_print_progress(const struct ctl_status *s, const struct ctl_member *m, FILE *out);

#endif
