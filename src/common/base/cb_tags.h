/* Optional fields in stored records and backups. A block lists the non-zero fields as pairs of
 * varints (tag, value) in rising order of tags, and ends with the tag 0. The value of a span is its
 * length, and its bytes follow. A record without such
 * fields has no block, so adding a field changes no existing record.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   a reader fails on anything that the writer would not write, unknown tags included:
 *           skipping one would lose data. */
#ifndef CB_COMMON_BASE_CB_TAGS_H
#define CB_COMMON_BASE_CB_TAGS_H

#include "common/base/cb_bytes.h"

/* One uint32_t, uint64_t or cb_span member of a struct. A table is sorted by tag and ends with a
 * zeroed row. Rows with the tag 0 are skipped. */
struct cb_tag {
    uint32_t tag;
    uint32_t level; /* the feature level that introduced it */
    size_t offset, size;
};

#define CB_TAG(type, member, level, tag)                                                           \
    {                                                                                              \
        tag, level, offsetof(type, member), sizeof(((type *)0)->member)                            \
    }

/* Appends the block. At least one field must be set, and none above `level`. */
void cb_tags_put(struct cb_buf *out,
                 const struct cb_tag *table,
                 uint32_t level,
                 const void *object);
/* Reads a block. Absent fields keep their values. */
void cb_tags_get(struct cb_reader *r, const struct cb_tag *table, uint32_t level, void *object);

#endif
