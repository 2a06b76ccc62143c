/* A sink in front of another that confines an archive to one namespace (ADR 32).
 *
 * Owns:     nothing; ending it ends the next sink.
 * Threads:  one.
 * Errors:   as archive.h. */
#ifndef CB_CTL_ARCHIVE_SCOPE_H
#define CB_CTL_ARCHIVE_SCOPE_H

#include "ctl/archive/archive.h"

enum scope_mode {
    /* Passes the namespace's jobs, pauses, policies and schedules unchanged. */
    SCOPE_SELECT,
    /* Passes them under the tube names inside it, and hides origins outside it. The policy `*` gets
     * the values that the namespace inherits. No policy keeps its dead-letter tube. */
    SCOPE_STRIP,
    /* Moves every tube of a binlog into it. */
    SCOPE_PREFIX,
};

struct scope {
    struct archive_sink sink;
    struct archive_sink *next;
    struct cb_span ns;
    enum scope_mode mode;
    /* For SCOPE_PREFIX: receives the failure for a tube whose name gets too long. If it is NULL,
     * such a tube is left out. */
    struct cb_buf *error;
    /* The dead letters that came from the namespace and were left out, and the first one's tube. */
    uint64_t strays;
    char stray_tube[CB_TUBE_NAME_MAX + 1];
};

/* Returns `next` itself if `ns` is empty. */
struct archive_sink *
scope_sink(struct scope *s, struct cb_span ns, enum scope_mode mode, struct archive_sink *next);
/* Sets `*out` to the full name of a namespace's tube, which is stored in `text`. */
CB_MUST_USE bool scope_join(struct cb_span ns,
                            struct cb_span tube,
                            uint8_t text[static CB_TUBE_NAME_MAX],
                            struct cb_span *out,
                            struct cb_buf *error);

#endif
