/* What an operator changes: a member is added, moved, removed or replaced, or another one leads.
 * Each looks first whether that can be and does no harm (ctl_look.h).
 *
 * Owns:     nothing.
 * Threads:  one; they block until it is done, and say on stdout what is done.
 * Errors:   enum ctl_outcome and a sentence. */
#ifndef CB_CTL_ADMIN_CTL_OPERATE_H
#define CB_CTL_ADMIN_CTL_OPERATE_H

#include <stdbool.h>

#include "ctl/admin/ctl_change.h"

struct ctl_operate_options {
    bool no_wait; /* for the vote of a new member */
    bool force;   /* also what leaves the cluster worse off */
};

/* `words` are the operands of the command, ended by NULL; there are as many as it needs. */
typedef enum ctl_outcome (*ctl_operate_fn)(const struct ctl_targets *t,
                                           const struct ctl_operate_options *o,
                                           char **words,
                                           struct cb_buf *error);

/* NAME=HOST:PORT */
enum ctl_outcome ctl_operate_add(const struct ctl_targets *t,
                                 const struct ctl_operate_options *o,
                                 char **words,
                                 struct cb_buf *error);
/* NAME */
enum ctl_outcome ctl_operate_remove(const struct ctl_targets *t,
                                    const struct ctl_operate_options *o,
                                    char **words,
                                    struct cb_buf *error);
/* NAME NEW=HOST:PORT */
enum ctl_outcome ctl_operate_replace(const struct ctl_targets *t,
                                     const struct ctl_operate_options *o,
                                     char **words,
                                     struct cb_buf *error);
/* NAME=HOST:PORT... */
enum ctl_outcome ctl_operate_move(const struct ctl_targets *t,
                                  const struct ctl_operate_options *o,
                                  char **words,
                                  struct cb_buf *error);
/* [MEMBER] */
enum ctl_outcome ctl_compact(const struct ctl_targets *t,
                             const struct ctl_operate_options *o,
                             char **words,
                             struct cb_buf *error);
/* [NAME] */
enum ctl_outcome ctl_operate_transfer(const struct ctl_targets *t,
                                      const struct ctl_operate_options *o,
                                      char **words,
                                      struct cb_buf *error);

#endif
