/* Converts between the paths that people write after `unique=json:` and the stored form, which is
 * keys and indexes joined by dots (cb_json_path.h).
 *
 * It reads the stored form, JSONPath without wildcards (RFC 9535) and JSON Pointer (RFC 6901).
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_CLIENT_CTL_POLICY_PATH_H
#define CB_CTL_CLIENT_CTL_POLICY_PATH_H

#include "common/base/cb_buf.h"

/* Appends the stored form, which is valid and no longer than `text`, to the empty `out`. Returns
 * NULL, or why the path cannot work. */
const char *ctl_policy_path_parse(const char *text, struct cb_buf *out);
/* Appends text that ctl_policy_path_parse converts to the same stored path. */
void ctl_policy_path_format(struct cb_buf *out, struct cb_span stored);
/* Returns the first key of a stored path that looks like path syntax, or an empty span. Release
 * 0.3.0 stored `items[0]` as one such key. */
struct cb_span ctl_policy_path_odd_key(struct cb_span stored);

#endif
