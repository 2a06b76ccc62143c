/* What each namespace uses, and its caps, from Jobs.ListNamespaces.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   false or NULL, with one line in the buffer of the ctl_leader. */
#ifndef CB_CTL_JOBS_CTL_USAGE_H
#define CB_CTL_JOBS_CTL_USAGE_H

#include <jansson.h>

#include "common/base/cb_caps.h"
#include "common/wire/wire_namespaces.h"
#include "ctl/client/ctl_leader.h"
#include "ctl/client/ctl_status.h"

#define CTL_USAGE_FULL                                                                             \
    "the cluster is too full for a new namespace (OUT_OF_MEMORY); 'coolbeans status' names the "   \
    "cause"

/* Replaces `*out` by the rows of all namespaces, or of `only` unless that is NULL. */
CB_MUST_USE bool
ctl_usage_read(struct ctl_leader *l, const char *only, struct wire_namespace_page *out);
/* The same as {"namespaces":[{"name":N,"jobs":N,...}],"omitted":N}. A missing cap is null, and so
 * is the name of the row for everything outside the namespaces. Unless `largest` is 0, it has only
 * so many rows: those with the most jobs. */
json_t *ctl_usage_json(struct ctl_leader *l, const char *only, uint32_t largest);

/* Sets "max_jobs" and "max_bytes". */
void ctl_usage_set_caps_json(json_t *object, const struct cb_caps *caps);
/* Appends "NAME max-jobs=N max-bytes=SIZE", as `namespace set` takes it. */
void ctl_usage_format_caps(struct cb_buf *out, const struct cb_caps *caps);

/* Each is a phrase such as "the namespace blog has the most jobs (90 of 100)". */
struct ctl_largest {
    char by_jobs[320]; /* also names the one with the most bytes, if that is another */
    char by_clients[160];
};

/* Asks the status's leader. The texts are empty without namespaces, and if the request fails or may
 * see only one of them. */
struct ctl_largest ctl_usage_largest(const struct ctl_status *s);

#endif
