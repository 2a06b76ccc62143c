#include "common/base/cb_extras.h"

#include "common/base/cb_group.h"
#include "common/base/cb_math.h"
#include "common/base/cb_sha256.h"
#include "common/base/cb_tags.h"
#include "common/base/cb_tube_name.h"

static const struct cb_tag tags[] = {
#define CB_EXTRA(name, type, level, tag) CB_TAG(struct cb_extras, name, level, tag),
#include "common/base/cb_extra.def"
    {0},
};

bool cb_extras_are_empty(const struct cb_extras *x)
{
    bool is_set = false;
#define CB_EXTRA(name, type, level, tag) is_set |= CB_IS_SET_##type(x->name);
#include "common/base/cb_extra.def"
    return !is_set;
}

uint32_t cb_extras_level(const struct cb_extras *x)
{
    uint64_t needed = 0;
#define CB_EXTRA(name, type, level, tag)                                                           \
    needed = cb_max(needed, CB_IS_SET_##type(x->name) ? (level) : 0);
#include "common/base/cb_extra.def"
    return (uint32_t)needed;
}

void cb_extras_put(struct cb_buf *out, const struct cb_extras *x, uint32_t level)
{
    if (!cb_extras_are_empty(x)) {
        cb_tags_put(out, tags, level, x);
    }
}

void cb_extras_get(struct cb_reader *r, struct cb_extras *x, uint32_t level)
{
    cb_tags_get(r, tags, level, x);
    r->failed |= x->failure >= CB_FAILURE_END || x->attempts_before > x->attempts ||
                 x->due_age_ns > CB_CLUSTER_CLOCK_MAX || x->group.len > CB_GROUP_NAME_MAX ||
                 (x->group.len == 0 && x->place != 0) || x->is_last > 1 ||
                 (x->is_last != 0 && (x->group.len == 0 || x->place != 0)) ||
                 (x->origin.len != 0 && !cb_tube_name_is_valid(x->origin)) ||
                 (x->kept_in.len != 0 && !cb_tube_name_is_valid(x->kept_in)) ||
                 (x->unique_key.len != 0 && x->unique_key.len != CB_SHA256_SIZE);
}

bool cb_extras_decode(struct cb_span bytes, struct cb_extras *x)
{
    struct cb_reader r;
    *x = (struct cb_extras){0};
    if (bytes.len == 0) {
        return true;
    }
    cb_reader_init(&r, bytes);
    cb_extras_get(&r, x, UINT32_MAX);
    return cb_reader_done(&r);
}

const char *cb_failure_name(uint32_t failure)
{
    static const char *const names[CB_FAILURE_END] = {
        [CB_FAILURE_TTR] = "ttr",
        [CB_FAILURE_DISCONNECT] = "disconnect",
        [CB_FAILURE_RELEASE] = "release",
        [CB_FAILURE_EXPIRED] = "expired",
    };
    return failure < CB_FAILURE_END ? names[failure] : NULL;
}
