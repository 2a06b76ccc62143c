/* Divides a source into parts, so that each job is loaded once, whichever tubes are selected and
 * however often a load runs.
 *
 * A part is the entire source, one namespace, one tube, or the dead letters that one tube holds
 * from one origin, in each case without what earlier parts have. The first run that needs another
 * part creates the source's next record in the cluster, whose tag names the part, so all runs agree
 * on the parts and their order. Record 0 also holds the position that the load has reached in the
 * sequence of all parts.
 *
 * Tools up to 0.9.0 take a part of dead letters for an empty one, and would count all later
 * positions wrongly. The record number after such a part therefore stays unused. Those tools stop
 * at a missing record if the position is beyond it. If no dead letter is loaded yet, they create
 * that record instead, and the part is then empty for every tool.
 * Owns:     the field `part` of the survey's subsets.
 * Threads:  one; blocks in the callbacks.
 * Errors:   false with one line in r->error. */
#ifndef CB_CTL_CMD_BACKUP_LOAD_PARTS_H
#define CB_CTL_CMD_BACKUP_LOAD_PARTS_H

#include "ctl/client/ctl_load.h"
#include "ctl/cmd/backup/backup_run.h"
#include "ctl/cmd/backup/survey.h"

struct load_part {
    uint64_t number, tag; /* the numbers count from 1 */
    uint64_t before;      /* the positions of earlier parts */
    uint64_t pauses, jobs;
    uint64_t selected_jobs, selected_bytes;
    uint64_t next_record; /* the number of the next part's record */
};

struct load_parts {
    struct backup_run *r;
    struct survey survey;
    struct ctl_source record; /* record 0 */
    bool is_known;            /* the cluster has record 0 */
    bool is_resumed;          /* it has the records of all parts that the selection needs */

    /* Reads the n-th record. */
    bool (*find)(struct load_parts *l, uint64_t n, bool *found, struct ctl_source *out);
    /* Creates it with that tag unless it exists, and reads it. */
    bool (*claim)(struct load_parts *l, uint64_t n, uint64_t tag, struct ctl_source *out);
    /* Loads the part's positions after that of `record`. */
    bool (*send)(struct load_parts *l, const struct load_part *p);
};

/* Reads what earlier runs have loaded, and counts it in r->already_loaded. Subtracts at least their
 * bodies from `*bytes`. Changes nothing in the cluster. */
CB_MUST_USE bool load_parts_read(struct load_parts *l, uint64_t *bytes);
/* Returns the tag for record 0, in case this run creates it. */
uint64_t load_parts_first_tag(const struct load_parts *l);
/* Loads the rest of the selection. */
CB_MUST_USE bool load_parts_send(struct load_parts *l);

#endif
