#include "common/base/cb_tube_list.h"

#include "common/base/cb_tube_name.h"

uint32_t cb_tube_list_find(const struct cb_tube_list *list, struct cb_span tube)
{
    uint32_t i = 0;
    while (i < list->n_watched && !cb_span_eq(list->watched[i], tube)) {
        i++;
    }
    return i;
}

bool cb_tube_list_parse(struct cb_span text, struct cb_tube_list *out)
{
    out->n_watched = 0;
    for (size_t from = 0; text.len > 0 && from <= text.len;) {
        size_t to = from;
        while (to < text.len && text.ptr[to] != ' ') {
            to++;
        }
        struct cb_span name = cb_span(text.ptr + from, to - from);
        if (!cb_tube_name_is_valid(name) || out->n_watched == CB_TUBE_LIST_WATCHED_MAX ||
            cb_tube_list_find(out, name) < out->n_watched) {
            return false;
        }
        *(from == 0 ? &out->used : &out->watched[out->n_watched++]) = name;
        from = to + 1;
    }
    return out->n_watched > 0;
}

void cb_tube_list_format(const struct cb_tube_list *list, struct cb_buf *out)
{
    cb_buf_append(out, list->used.ptr, list->used.len);
    for (uint32_t i = 0; i < list->n_watched; i++) {
        cb_buf_append_str(out, " ");
        cb_buf_append(out, list->watched[i].ptr, list->watched[i].len);
    }
}
