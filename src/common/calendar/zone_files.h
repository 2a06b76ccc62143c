/* This host's zone files, each read once. They are in $TZDIR if that is set. Otherwise they are in
 * /usr/share/zoneinfo, or in the tarball's share/coolbeans/zoneinfo.
 *
 * Owns:     the zones. A zeroed struct is empty.
 * Threads:  one. The first use of a zone waits for the disk. */
#ifndef CB_COMMON_CALENDAR_ZONE_FILES_H
#define CB_COMMON_CALENDAR_ZONE_FILES_H

#include "common/base/cb_map.h"
#include "common/calendar/zone.h"

struct zone_files {
    struct cb_map by_hash;
    struct zone_file *newest;
};

/* Returns NULL if the host has no valid file for that name. A read that fails, as for lack of
 * descriptors, is repeated at most once a second. */
const struct zone *zone_files_get(struct zone_files *files, struct cb_span name);
/* Leaves it empty and usable. */
void zone_files_fini(struct zone_files *files);

#endif
