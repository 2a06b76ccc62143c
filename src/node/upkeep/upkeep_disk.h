/* Whether the disk will do. It is looked at before others hear of this node: once a new cluster has
 * counted it in, a directory that is put elsewhere is a lost one (design D12).
 *
 * Owns:     nothing.
 * Errors:   end the process, with what to do. */
#ifndef CB_NODE_UPKEEP_UPKEEP_DISK_H
#define CB_NODE_UPKEEP_UPKEEP_DISK_H

#include <stdint.h>

/* Makes the data directory, and looks whether a node can work there. */
void upkeep_disk_check(const char *data_dir);
/* Logs a warning if even an empty volume would have less than `reserve` bytes free. */
void upkeep_disk_check_size(const char *data_dir, uint64_t reserve);
/* Frees the space of unfinished log files, which the start may need. The directory is locked. */
void upkeep_disk_clean(const char *data_dir);

#endif
