/* Makes one record of a job from those of several members, each of which can lack steps.
 *
 * Owns:     nothing; a result borrows from the records.
 * Threads:  any. */
#ifndef CB_CTL_JOBS_HISTORY_MERGE_H
#define CB_CTL_JOBS_HISTORY_MERGE_H

#include "common/wire/wire_history.h"

/* The members' records of one job. */
struct history_copies {
    const struct wire_record *v[CB_CLUSTER_NODES_MAX];
    unsigned n;
};

/* Returns the record with a real end, or else any end, and then with the most steps. The order of
 * the members decides nothing that a list depends on. Needs a record. */
const struct wire_record *history_merge_choose(const struct history_copies *copies);
/* Sets `out` to that record, with the body and the error texts that only others have. */
void history_merge(const struct history_copies *copies, struct wire_record *out);

#endif
