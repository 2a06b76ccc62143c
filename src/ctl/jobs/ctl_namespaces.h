/* Finds the namespaces that would lose all their entries if a file replaced the cluster's. Such a
 * file is probably that of another application. Tubes outside all namespaces count as one more.
 *
 * Owns:     two lists, which borrow from the names that were added. A zeroed struct is empty.
 * Threads:  one. */
#ifndef CB_CTL_JOBS_CTL_NAMESPACES_H
#define CB_CTL_JOBS_CTL_NAMESPACES_H

#include "common/base/cb_buf.h"

struct ctl_namespaces {
    struct cb_buf in_cluster, in_file;
    const char *only; /* the namespace that all names are inside; NULL: they are full names */
};

/* Adds the namespace of an entry's tube or pattern to one of the two lists. */
void ctl_namespaces_add(const struct ctl_namespaces *n, struct cb_buf *list, struct cb_span tube);
/* Appends a line for each namespace that only the cluster has, and frees the lists. `entries` is a
 * plural, such as "policies". */
void ctl_namespaces_finish(struct ctl_namespaces *n, const char *entries, struct cb_buf *out);

#endif
