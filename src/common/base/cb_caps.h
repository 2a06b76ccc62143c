/* The caps of namespaces, as backups list them and as CB_OP_NAMESPACE_CAPS sets them (ADR 32).
 *
 * A list is a sequence of: the name's length as a varint, the name, and the two caps as varints.
 * Owns:     nothing; a name borrows from its list.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_CAPS_H
#define CB_COMMON_BASE_CB_CAPS_H

#include "common/base/cb_command.h"

#define CB_CAP_MAX INT64_MAX /* tools print a cap as a signed number */

/* The flags of the operation. It leaves a cap whose flag is missing as it is. */
enum {
    CB_CAPS_OPEN = 0, /* without flags, it only opens the namespace */
    CB_CAPS_JOBS = 1,
    CB_CAPS_BYTES = 2,
    CB_CAPS_IF_NONE = 4, /* the operation is refused if the namespace has other caps */
    CB_CAPS_FLAGS = 7
};

struct cb_caps {
    struct cb_span ns;
    uint64_t jobs, bytes; /* 0: none */
};

/* Appends them to a list, unless both are 0. */
void cb_caps_put(struct cb_buf *list, const struct cb_caps *caps);
/* Takes the first ones off the list. Returns false at its end, and before invalid bytes. */
bool cb_caps_take(struct cb_span *list, struct cb_caps *out);
bool cb_caps_list_is_valid(struct cb_span list);

static inline struct cb_command cb_caps_command(const struct cb_caps *caps, uint32_t flags)
{
    return (struct cb_command){.op = CB_OP_NAMESPACE_CAPS,
                               .tube = caps->ns,
                               .id = caps->jobs,
                               .position = caps->bytes,
                               .count = flags};
}

#endif
