/* Holds beanstalkd's tubes while their jobs are moved, and copies their pauses to the cluster.
 *
 * A hold is a pause (beanstalk_source.h), so it outlives a killed command. That is intended: a job
 * may then be on both servers until the next run deletes the original.
 * Owns:     the list of held tubes.
 * Threads:  one.
 * Errors:   false, with cli->error. */
#ifndef CB_CTL_CMD_MIGRATE_HOLD_H
#define CB_CTL_CMD_MIGRATE_HOLD_H

#include "common/base/cb_map.h"
#include "ctl/cmd/migrate/migration.h"

struct hold_tube {
    struct hold_tube *next;
    char name[CB_TUBE_NAME_MAX + 1];
    uint64_t copied_pause_s; /* the hold's length when the pause was last copied */
};

/* Starts zeroed. */
struct hold {
    struct hold_tube *first;
    struct cb_map by_hash;
};

void hold_fini(struct hold *h);
/* Holds the tubes that are not in `h` yet. */
CB_MUST_USE bool hold_all(struct hold *h, struct migration *m);
/* Returns NULL for a tube that is not held. */
const struct hold_tube *hold_find(const struct hold *h, const char *name);
/* Copies each pause that is new or has changed. This advances the record's position. */
CB_MUST_USE bool hold_copy_pauses(struct hold *h, struct migration *m);
/* Gives each tube its real pause back, and empties `h`. */
CB_MUST_USE bool hold_end(struct hold *h, struct migration *m);

#endif
