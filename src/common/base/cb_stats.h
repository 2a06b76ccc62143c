/* Job and tube statistics, generated from cb_job_stat.def and cb_tube_stat.def.
 *
 * CB_STAT(name, type, key, level) is a value that jsm/views/read.c computes.
 * CB_STORED(name, type, key, level, tag) is a stored number in struct jsm_job or jsm_tube.
 *
 * name:   also the name of a field of JobStats or TubeStats in proto/queue.proto.
 * type:   see cb_types.h.
 * key:    in the reply to stats-job or stats-tube.
 * level:  the feature level that introduced the row. A stored value must stay 0 below that level.
 *         Replies omit rows above level 1 while they are 0.
 * tag:    0 in the fixed layout of level 1. A tube's new row takes the next number (cb_tags.h);
 *         a job stores new fields in cb_extra.def. */
#ifndef CB_COMMON_BASE_CB_STATS_H
#define CB_COMMON_BASE_CB_STATS_H

#include "common/base/cb_tags.h"
#include "common/base/cb_types.h"

struct cb_job_stats {
#define CB_STAT(name, type, key, level) CB_TYPE_##type name;
#include "common/base/cb_job_stat.def"
};

struct cb_tube_stats {
#define CB_STAT(name, type, key, level) CB_TYPE_##type name;
#include "common/base/cb_tube_stat.def"
};

/* The tagged members of struct cb_tube_stats. */
extern const struct cb_tag cb_tube_tags[];

#endif
