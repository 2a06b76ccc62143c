/* A sink in front of another that moves buried jobs to the end, in the order of their ranks. It is
 * for destinations that kick jobs in the order in which they arrived.
 *
 * Owns:     a temporary file with the buried jobs, and 32 bytes of memory for each of them. Ending
 *           it ends the next sink.
 * Threads:  one.
 * Errors:   as archive.h. */
#ifndef CB_CTL_ARCHIVE_KICK_ORDER_H
#define CB_CTL_ARCHIVE_KICK_ORDER_H

#include "ctl/archive/archive.h"

struct archive_sink *kick_order_sink(struct archive_sink *next, struct cb_buf *error);

#endif
