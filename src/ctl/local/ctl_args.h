/* The command line of a coolbeans program that is installed beside this one.
 *
 * Owns:     copies of the arguments.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_LOCAL_CTL_ARGS_H
#define CB_CTL_LOCAL_CTL_ARGS_H

#include "common/base/cb_buf.h"

struct ctl_args {
    char **v; /* for execv: the program's path first, NULL last */
    size_t n;
};

/* Fails if the program is missing. ctl_args_fini is allowed either way. */
CB_MUST_USE bool ctl_args_init(struct ctl_args *a, const char *program, struct cb_buf *error);
/* For execvp: if the program is missing there, it is looked for in PATH. */
void ctl_args_init_or_search(struct ctl_args *a, const char *program);
void ctl_args_fini(struct ctl_args *a);

void ctl_args_add(struct ctl_args *a, const char *argument);
/* Adds nothing if `value` is NULL. */
void ctl_args_add_pair(struct ctl_args *a, const char *option, const char *value);
/* Splits `text`, which may be NULL, at white space. There is no quoting. */
void ctl_args_add_split(struct ctl_args *a, const char *text);

#endif
