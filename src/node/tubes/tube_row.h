/* Collects the facts about a tube from which common/diagnosis explains it.
 *
 * Owns:     nothing; texts are borrowed from the state machine.
 * Threads:  as node/jsm/jsm.h. */
#ifndef CB_NODE_TUBES_TUBE_ROW_H
#define CB_NODE_TUBES_TUBE_ROW_H

#include "common/wire/wire_jobs.h"
#include "node/jsm/jsm_activity.h"

/* Fills the row of an existing tube, as of `elapsed_ns` after the last entry. It has the tube's
 * full name, and lacks only the dead letters in other tubes. */
void tube_row_fill(struct wire_tube_row *row,
                   const struct jsm *m,
                   const struct jsm_tube_view *t,
                   uint64_t elapsed_ns);
/* Returns the row of a tube of which only these figures are left. */
struct wire_tube_row tube_row_of_recent(struct cb_span name, const struct jsm_activity_view *a);
/* Counts the dead letters that the tube's list of failed jobs shows in the namespace `ns`, which
 * may be empty. The row has the tube's name inside that namespace. */
void tube_row_count_letters(struct wire_tube_row *row, const struct jsm *m, struct cb_span ns);

#endif
