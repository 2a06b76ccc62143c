/* The full files of the log, read again from the disk and checked. A start reads them, and the
 * entries are in memory until then: one that is damaged harms nobody before a restart, which it
 * then makes impossible; and the log outlives its files.
 *
 * Owns:     nothing between calls.
 * Threads:  any; the log writes and removes files meanwhile.
 * Errors:   are what it looks for: a sentence for each. */
#ifndef CB_NODE_LOG_LOG_SCRUB_H
#define CB_NODE_LOG_LOG_SCRUB_H

#include <stddef.h>

#include "common/base/cb_assert.h"

struct log_scrub_env {
    void *data;
    /* So many bytes were read: slows the scrub down. False: that is enough, it ends. */
    bool (*pace)(void *data, size_t bytes);
    /* A file is not what was written; `sentence` names it. */
    void (*damaged)(void *data, const char *sentence);
};

/* One pass over the files that are there, below the data directory `dir`; false when `pace` ended
 * it. */
bool log_scrub(const char *dir, const struct log_scrub_env *env);

#endif
