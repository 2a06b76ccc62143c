/* The name of a job's group (docs/reference/groups.md).
 *
 * Names are replicated, so these results must never change.
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_GROUP_H
#define CB_COMMON_BASE_CB_GROUP_H

#include "common/base/cb_span.h"

#define CB_GROUP_NAME_MAX 128

/* Why a group's gate is closed. The first cause that applies counts. */
enum cb_gate { CB_GATE_OPEN, CB_GATE_PAUSE, CB_GATE_BACKOFF, CB_GATE_RATE, CB_GATE_END };

/* Writes the name for a value to `name`, and returns it. A value that is too long keeps its start,
 * followed by a digest. A name can hold any bytes. */
struct cb_span cb_group_name(struct cb_span value, uint8_t name[CB_GROUP_NAME_MAX]);

/* Returns the name for the field at a valid JSON path, or an empty span if the body lacks it.
 * Producers in different languages must agree, so a string loses its quotes and escapes. */
struct cb_span
cb_group_of_body(struct cb_span body, struct cb_span path, uint8_t name[CB_GROUP_NAME_MAX]);

/* Decodes JSON's escapes; invalid ones stay. Returns the length, at most that of `text`. */
size_t cb_json_unescape(struct cb_span text, uint8_t *out);

#endif
