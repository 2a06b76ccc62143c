/* Decides which failed jobs are of one kind, and so share a row and its Retry button.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   none. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_KIND_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_KIND_H

#include "ctl/jobs/ctl_body.h"
#include "ctl/jobs/ctl_failure.h"

struct dashboard_kind {
    struct ctl_body_type type;
    struct ctl_payload_text stamped;
    struct cb_span line;         /* of the error; it may point into `stamped` */
    uint64_t by_error, by_group; /* its kinds, which fit in a double and are not 0 */
};

/* `listed_tube` is the tube of the listing, which is empty for all tubes. */
void dashboard_kind_read(struct dashboard_kind *f,
                         const char *listed_tube,
                         const struct wire_job_row *job);

#endif
