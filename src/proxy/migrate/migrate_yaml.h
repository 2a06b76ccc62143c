/* The bodies of stats and lists, line by line, and one body made of two servers'.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   none; a line that is not understood stays as it is. */
#ifndef CB_PROXY_MIGRATE_MIGRATE_YAML_H
#define CB_PROXY_MIGRATE_MIGRATE_YAML_H

#include "common/base/cb_buf.h"

/* `stats` with the numbers of `more` added, for the keys that begin with `prefix`. */
void migrate_yaml_add(struct cb_span stats,
                      struct cb_span more,
                      const char *prefix,
                      struct cb_buf *out);
/* Appends `stats` with `value` in place of the value of `key`. */
void migrate_yaml_set(struct cb_span stats, const char *key, uint64_t value, struct cb_buf *out);
/* Takes names off `list`, up to one that is not in `other`. False: there is none. */
bool migrate_yaml_next_missing(struct cb_span *list, struct cb_span other, struct cb_span *name);

#endif
