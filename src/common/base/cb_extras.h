/* The optional fields of a job, generated from cb_extra.def.
 *
 * Owns:     nothing; the spans are borrowed.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_EXTRAS_H
#define CB_COMMON_BASE_CB_EXTRAS_H

#include "common/base/cb_bytes.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_types.h"

/* Upper bound of their encoding. */
#define CB_EXTRAS_SIZE_MAX 512

struct cb_extras {
#define CB_EXTRA(name, type, level, tag) CB_TYPE_##type name;
#include "common/base/cb_extra.def"
};

bool cb_extras_are_empty(const struct cb_extras *x);
/* Returns the feature level that the fields that are set need; 0 if there are none. */
uint32_t cb_extras_level(const struct cb_extras *x);
/* Appends a block of cb_tags.h, or nothing if they are empty. */
void cb_extras_put(struct cb_buf *out, const struct cb_extras *x, uint32_t level);
/* Reads a block into zeroed extras. An invalid value fails the reader. */
void cb_extras_get(struct cb_reader *r, struct cb_extras *x, uint32_t level);
/* Reads what cb_extras_put appended at any feature level. Returns false if it is invalid. */
bool cb_extras_decode(struct cb_span bytes, struct cb_extras *x);

/* Returns the job's age when it was first due. `delay_s` is the job's current delay. */
static inline uint64_t cb_extras_due_age_ns(const struct cb_extras *x, uint32_t delay_s)
{
    return x->due_age_ns != 0 ? x->due_age_ns : delay_s * CB_NS_PER_S;
}

/* Returns how many of a job's `reserves` were no edits. */
static inline uint32_t cb_extras_runs(const struct cb_extras *x, uint32_t reserves)
{
    return reserves > x->edits ? reserves - x->edits : 0;
}

/* Returns NULL unless `failure` is an enum cb_failure. */
const char *cb_failure_name(uint32_t failure);

/* A job's revision changes when a put matches it. Two values are special. */
#define CB_REVISION_UNKNOWN 0
#define CB_REVISION_FINAL 1 /* the job has no unique key, so no put can update it */

#endif
