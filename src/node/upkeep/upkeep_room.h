/* A start on a full disk (design D9, ADR 12). The log needs a few KiB to be opened, and gives them
 * back at once; without them it would fail, and the node with it. So a node keeps a small file from
 * better days, the ballast, which it gives up for the moment of the start: then it takes part,
 * votes and follows, and its entries wait for room as when a disk gets full while a node runs. When
 * there is no ballast, or it does not help, the node waits before it opens the log: it answers
 * about itself, and tries again each second.
 *
 * Owns:     the ballast, a timer.
 * Threads:  the loop's.
 * Errors:   a disk that fails ends the process; a full one is waited for. */
#ifndef CB_NODE_UPKEEP_UPKEEP_ROOM_H
#define CB_NODE_UPKEEP_UPKEEP_ROOM_H

struct upkeep_room;
struct uv_loop_s;

/* Before the store is opened: makes a little room on a full disk, if it can. */
void upkeep_room_prepare(const char *data_dir);

/* For the life of the process; `data_dir` outlives it. */
struct upkeep_room *upkeep_room_create(struct uv_loop_s *loop, const char *data_dir);
/* Calls `next`, which opens the log, as soon as there is room for that; at once, or later. */
void upkeep_room_wait(struct upkeep_room *r, void (*next)(void *data), void *data);
/* There is none: the log is not opened yet. `r` may be NULL. */
bool upkeep_room_is_waiting(const struct upkeep_room *r);

#endif
