/* The file `state/scrub`, which lets the scrub continue its pass after a restart.
 *
 * Owns:     nothing between calls.
 * Threads:  one at a time. Calls may wait for the disk.
 * Errors:   none. Without a valid file, a pass starts at the beginning. */
#ifndef CB_NODE_UPKEEP_UPKEEP_BOOKMARK_H
#define CB_NODE_UPKEEP_UPKEEP_BOOKMARK_H

struct store_scrub;

void upkeep_bookmark_load(const char *data_dir, struct store_scrub *c);
void upkeep_bookmark_save(const char *data_dir, const struct store_scrub *c);

#endif
