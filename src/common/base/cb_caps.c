#include "common/base/cb_caps.h"

#include "common/base/cb_namespace.h"

void cb_caps_put(struct cb_buf *list, const struct cb_caps *caps)
{
    if (caps->jobs != 0 || caps->bytes != 0) {
        cb_put_bytes(list, caps->ns);
        cb_put_varint(list, caps->jobs);
        cb_put_varint(list, caps->bytes);
    }
}

bool cb_caps_take(struct cb_span *list, struct cb_caps *out)
{
    struct cb_reader r;
    if (list->len == 0) {
        return false;
    }
    cb_reader_init(&r, *list);
    out->ns = cb_get_bytes(&r, CB_NAMESPACE_NAME_MAX);
    out->jobs = cb_get_varint_max(&r, CB_CAP_MAX);
    out->bytes = cb_get_varint_max(&r, CB_CAP_MAX);
    if (r.failed || !cb_namespace_is_valid(out->ns)) {
        return false;
    }
    *list = cb_span(r.p, (size_t)(r.end - r.p));
    return true;
}

bool cb_caps_list_is_valid(struct cb_span list)
{
    for (struct cb_caps caps; list.len > 0;) {
        if (!cb_caps_take(&list, &caps)) {
            return false;
        }
    }
    return true;
}
