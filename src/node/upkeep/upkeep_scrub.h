/* Reads what is stored again and again, slowly, and checks it: the state in LMDB (store_scrub.h),
 * then the full files of the log (log_scrub.h). A pass is spread over a period, and continues after
 * a restart.
 *
 * Owns:     a thread; borrows the store.
 * Threads:  the caller's, one; _view may be asked at any time between start and stop.
 * Errors:   a state that is damaged on the disk ends the process, as it would at the next start:
 *           the others still have it. A file of the log that is damaged is reported in each pass,
 *           and the node goes on: it has those entries in memory, and needs the file only then. */
#ifndef CB_NODE_UPKEEP_UPKEEP_SCRUB_H
#define CB_NODE_UPKEEP_UPKEEP_SCRUB_H

#include <stdint.h>

struct cb_clock;
struct store;
struct upkeep_scrub;

struct upkeep_scrub_config {
    struct store *store;
    const struct cb_clock *clock;
    const char *data_dir; /* these three outlive it */
    uint64_t rate;        /* bytes a second at most; 0: nothing is read */
    uint64_t period_ns;   /* of a pass; 0: at `rate`, and from the beginning after a restart */
};

struct upkeep_scrub_view {
    bool is_on;
    uint64_t bytes;            /* read since the start */
    uint64_t passes;           /* over all that is stored */
    uint64_t age_s;            /* since the last of them ended; 0 when there is none */
    uint64_t damaged_segments; /* of the log, in the last of them */
};

/* NULL: the rate is 0. */
struct upkeep_scrub *upkeep_scrub_start(const struct upkeep_scrub_config *config);
/* Waits for a step. Before the store is closed. `s` may be NULL here and below. */
void upkeep_scrub_stop(struct upkeep_scrub *s);
void upkeep_scrub_view(struct upkeep_scrub *s, struct upkeep_scrub_view *out);

#endif
