/* The tube that a connection uses and the tubes that it watches, as one text: the names in that
 * order, separated by spaces.
 *
 * Owns:     nothing; the names borrow from the text.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_TUBE_LIST_H
#define CB_COMMON_BASE_CB_TUBE_LIST_H

#include "common/base/cb_buf.h"

/* A connection that watches more tubes sends each change as a request. */
#define CB_TUBE_LIST_WATCHED_MAX 16
#define CB_TUBE_LIST_DEFAULT "default default"

struct cb_tube_list {
    struct cb_span used;
    struct cb_span watched[CB_TUBE_LIST_WATCHED_MAX];
    uint32_t n_watched;
};

/* Returns false for an invalid name, a tube that is watched twice, and too few or many tubes. */
bool cb_tube_list_parse(struct cb_span text, struct cb_tube_list *out);
void cb_tube_list_format(const struct cb_tube_list *list, struct cb_buf *out);
/* Returns the tube's index in `watched`, or `n_watched`. */
uint32_t cb_tube_list_find(const struct cb_tube_list *list, struct cb_span tube);

#endif
