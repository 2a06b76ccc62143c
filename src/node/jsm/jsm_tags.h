/* The tagged fields of records: a job's extras, and a tube's CB_STORED rows that have a tag.
 *
 * A record that has any starts with the byte JSM_TAGGED and a block of cb_tags.h. The fixed layout
 * follows. Its first byte, a job's state or the length of a tube's name, is never 0.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_TAGS_H
#define CB_NODE_JSM_JSM_TAGS_H

#include "common/base/cb_stats.h"
#include "node/jsm/jsm_internal.h"

#define JSM_TAGGED 0

/* Reads the tagged fields at the start of a record, if it has any. */
static inline void
jsm_tags_get(struct cb_reader *r, const struct cb_tag *table, uint32_t level, void *stats)
{
    if (r->p != r->end && *r->p == JSM_TAGGED) {
        r->p++;
        cb_tags_get(r, table, level, stats);
    }
}

static inline void jsm_tags_get_extras(struct cb_reader *r, uint32_t level, struct cb_extras *x)
{
    if (r->p != r->end && *r->p == JSM_TAGGED) {
        r->p++;
        cb_extras_get(r, x, level);
    }
}

static inline void jsm_tags_put_tube(struct cb_buf *out, const struct jsm_tube *tube)
{
    bool has_tags = false;
#define CB_STORED(name, type, key, level, tag) has_tags |= (tag) != 0 && tube->name != 0;
#include "common/base/cb_tube_stat.def"
    if (has_tags) {
        const struct cb_tube_stats stats = {
#define CB_STORED(name, type, key, level, tag) .name = tube->name,
#include "common/base/cb_tube_stat.def"
        };
        cb_put_u8(out, JSM_TAGGED);
        cb_tags_put(out, cb_tube_tags, tube->machine->level, &stats);
    }
}

#endif
