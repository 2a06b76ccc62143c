/* The file DATA/state/clock, which relates the cluster clock to CLOCK_BOOTTIME. With it, a node
 * that restarts without a reboot measures its downtime without the wall clock (ADR 9).
 *
 * Owns:     the open file, and one write at a time.
 * Threads:  one at a time; writes run on a worker, so that a stalled disk does not stop the loop.
 * Errors:   none. Without a usable file the node estimates from its wall clock. */
#ifndef CB_NODE_UPKEEP_UPKEEP_ANCHOR_H
#define CB_NODE_UPKEEP_UPKEEP_ANCHOR_H

#include <stdint.h>

struct upkeep_anchor;
struct uv_loop_s;

/* One moment on both clocks. */
struct upkeep_anchor_point {
    uint64_t index; /* of the entry from which the node knew the cluster's time; 0: no point */
    uint64_t cluster_ns;
    uint64_t boot_ns;
};

/* Returns a number that is equal in processes with the same CLOCK_BOOTTIME, or 0 if the folder
 * `proc` has no boot id. */
uint64_t upkeep_anchor_boot_id(const char *proc);

/* Opens or creates the file. Sets `saved` to its point if that was saved under `boot_id` no later
 * than `boot_ns`, and otherwise to zeroes. */
struct upkeep_anchor *upkeep_anchor_open(const char *data_dir,
                                         uint64_t boot_id,
                                         uint64_t boot_ns,
                                         struct upkeep_anchor_point *saved);
/* No write may be in flight. */
void upkeep_anchor_close(struct upkeep_anchor *a);

/* Saves `now` if the saved point is from before entry `begun`, with which the cluster clock last
 * restarted, or if the two clocks have drifted apart. Cheap enough for every turn of the loop. */
void upkeep_anchor_keep(struct upkeep_anchor *a,
                        struct uv_loop_s *loop,
                        const struct upkeep_anchor_point *now,
                        uint64_t begun);

#endif
