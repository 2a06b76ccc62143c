/* Finds a field in a JSON text without building a tree.
 *
 * The state machine decides with it, so its results are replicated and must never change. A JSON
 * library could not promise that across versions.
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_JSON_PATH_H
#define CB_COMMON_BASE_CB_JSON_PATH_H

#include "common/base/cb_span.h"

#define CB_JSON_PATH_MAX 200
#define CB_JSON_PATH_DEPTH_MAX 8

/* A path is object keys or array indexes, joined by dots. */
bool cb_json_path_is_valid(struct cb_span path);

/* Returns the value at a valid path as it is written, borrowed from `text`. Returns an empty span
 * if the value is missing or null, if a key on the path occurs twice, or if an object or array on
 * the path is malformed. Keys are compared as they are written, without decoding escapes. */
struct cb_span cb_json_path_find(struct cb_span text, struct cb_span path);

#endif
