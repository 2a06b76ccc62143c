#include "common/base/cb_namespace.h"

#include "common/base/cb_tube_name.h"

bool cb_namespace_is_valid(struct cb_span name)
{
    return cb_tube_name_is_valid(name) && name.len <= CB_NAMESPACE_NAME_MAX &&
           memchr(name.ptr, '/', name.len) == NULL;
}

struct cb_span cb_namespace_of(struct cb_span tube)
{
    const uint8_t *slash = tube.len > 0 ? memchr(tube.ptr, '/', tube.len - 1) : NULL;
    if (slash == NULL || slash[1] == '-' || slash - tube.ptr > CB_NAMESPACE_NAME_MAX) {
        return CB_SPAN_NULL;
    }
    return cb_span(tube.ptr, (size_t)(slash - tube.ptr));
}

bool cb_namespace_contains(struct cb_span ns, struct cb_span tube)
{
    return ns.len == 0 || cb_span_eq(cb_namespace_of(tube), ns);
}

struct cb_span
cb_namespace_join(struct cb_span ns, struct cb_span tube, uint8_t out[static CB_TUBE_NAME_MAX])
{
    size_t len = ns.len + 1 + tube.len;
    if (len > CB_TUBE_NAME_MAX) {
        return CB_SPAN_NULL;
    }
    memcpy(out, ns.ptr, ns.len);
    out[ns.len] = '/';
    memcpy(out + ns.len + 1, tube.ptr, tube.len);
    return cb_span(out, len);
}

bool cb_namespace_enter(struct cb_span ns, char tube[static CB_TUBE_NAME_MAX + 1])
{
    uint8_t text[CB_TUBE_NAME_MAX];
    if (ns.len == 0 || tube[0] == '\0') {
        return true;
    }
    size_t len = cb_namespace_join(ns, cb_span_str(tube), text).len;
    if (len > 0) {
        memcpy(tube, text, len);
        tube[len] = '\0';
    }
    return len > 0;
}

struct cb_span cb_namespace_strip(struct cb_span ns, struct cb_span tube)
{
    if (ns.len == 0) {
        return tube;
    }
    return cb_namespace_contains(ns, tube) ? cb_span(tube.ptr + ns.len + 1, tube.len - ns.len - 1)
                                           : CB_SPAN_NULL;
}
