/* Reads every intact entry of a corrupt log, also behind the corruption, and changes nothing.
 *
 * Owns:     the entries and a copy of the log's files, until log_remains_fini.
 * Threads:  one.
 * Errors:   as log_read. */
#ifndef CB_NODE_LOG_LOG_SALVAGE_H
#define CB_NODE_LOG_LOG_SALVAGE_H

#include "node/log/log.h"

struct log_found {
    uint64_t index;
    struct log_entry entry;
    bool follows; /* it is known to continue the entry before it in the array */
};

struct log_remains {
    struct log_found *entries; /* by rising index, with gaps */
    size_t count;
    struct log_base base; /* the newest; index 0: none */
    bool is_cut;          /* entries after the last one may be lost */

    struct log_loaded loaded;
    struct cb_buf files; /* struct cb_buf */
    struct cb_buf found; /* holds `entries` */
};

/* Returns what log_read returns. `out` has the remains after any result but LOG_DENIED, and always
 * needs log_remains_fini. */
CB_MUST_USE enum log_result log_salvage(struct log_disk *disk,
                                        uint64_t proof,
                                        struct log_remains *out,
                                        char sentence[static LOG_SENTENCE_MAX]);
void log_remains_fini(struct log_remains *r);

#endif
