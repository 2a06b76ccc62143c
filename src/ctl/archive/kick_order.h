/* A sink in front of a destination for which the order of arrival matters. It holds back the buried
 * jobs, and passes them in the order of kicks. The other jobs that have a group follow in their
 * order, and then the last jobs of batches, so that a worker never gets one before the jobs that it
 * must wait for have arrived.
 *
 * Owns:     a temporary file with the held jobs, and 16 bytes of memory for each of them. Ending it
 *           ends the next sink.
 * Threads:  one.
 * Errors:   as archive.h. */
#ifndef CB_CTL_ARCHIVE_KICK_ORDER_H
#define CB_CTL_ARCHIVE_KICK_ORDER_H

#include "ctl/archive/archive.h"

/* Unless the destination `has_groups`, only buried jobs are held. */
struct archive_sink *
kick_order_sink(struct archive_sink *next, bool has_groups, struct cb_buf *error);

#endif
