/* Restores a backup's policies. That comes before its jobs, so that these get their unique keys.
 *
 * A pattern that the cluster already has stays as it is. With --tube, only the patterns of the
 * selected tubes and their dead-letter tubes are restored. With --namespace, no pattern outside it
 * is restored. The operator must confirm if jobs would expire at once.
 * Owns:     nothing after a call.
 * Threads:  one; blocks.
 * Errors:   false with one line in r->error; the policies are then unchanged. */
#ifndef CB_CTL_CMD_BACKUP_LOAD_POLICIES_H
#define CB_CTL_CMD_BACKUP_LOAD_POLICIES_H

#include "common/base/cb_policy.h"
#include "ctl/client/ctl_leader.h"
#include "ctl/cmd/backup/backup_run.h"

/* `saved` is the encoding of the backup's policies. If `is_repeated`, an earlier run has loaded all
 * jobs; missing policies are then only listed, because an operator may have removed them since. */
CB_MUST_USE bool load_policies(struct backup_run *r,
                               struct ctl_leader *leader,
                               const struct ctl_targets *targets,
                               struct cb_span saved,
                               bool is_repeated);
/* For a new cluster: sets `*out`, which needs cb_policies_fini, to the saved policies that the
 * options select, with the operator's confirmation. */
CB_MUST_USE bool
load_policies_choose(struct backup_run *r, struct cb_span saved, struct cb_policies *out);

#endif
