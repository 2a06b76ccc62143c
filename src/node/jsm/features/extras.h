/* Storage for a job's optional fields (cb_extra.def). Each field belongs to one feature.
 *
 * Owns:     a job's extras, until the job is destroyed.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_EXTRAS_H
#define CB_NODE_JSM_FEATURES_EXTRAS_H

#include "node/jsm/queue/queue.h"

/* Every failed job gets one, even in a full cluster, so it is smaller than a struct cb_extras. */
struct jsm_extras {
#define CB_EXTRA(name, type, level, tag) CB_TYPE_##type name;
#define CB_EXTRA_APART(...)
#include "common/base/cb_extra.def"
    struct jsm_job *job;
#define JSM_EXTRAS_FIELD(feature, type, name) type name;
#include "node/jsm/seam/fields.def"
    uint8_t key_len;
    uint8_t key[]; /* the unique key, which never changes */
};

extern const struct jsm_extras jsm_no_extras;

/* Gives a job without extras the numbers and the unique key of `values`. */
void jsm_extras_create(struct jsm_job *j, const struct cb_extras *values);
void jsm_extras_destroy(struct jsm_job *j);
/* Returns the job's extras for a change, creating them if necessary. The caller marks the job. */
struct jsm_extras *jsm_extras_edit(struct jsm_job *j);
/* Returns the numbers and the unique key. */
struct cb_extras jsm_extras_values(const struct jsm_job *j);

/* Returns the job's extras, or zeros if it has none. */
static inline const struct jsm_extras *jsm_extras_of(const struct jsm_job *j)
{
    return j->extras != NULL ? j->extras : &jsm_no_extras;
}

/* Returns how many of the job's `reserves` were no edits. The present one counts. */
static inline uint32_t jsm_runs_of(const struct jsm_job *j)
{
    return (uint32_t)cb_excess(j->reserves, jsm_extras_of(j)->edits);
}

static inline struct cb_span jsm_extras_key(const struct jsm_extras *x)
{
    return x->key_len > 0 ? cb_span(x->key, x->key_len) : CB_SPAN_NULL;
}

#endif
