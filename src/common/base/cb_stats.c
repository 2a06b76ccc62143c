#include "common/base/cb_stats.h"

#define CHECK_ROW(name, type, key, level, tag)                                                     \
    static_assert(((tag) == 0) == ((level) == 1), #name " needs a tag and a new feature level");

#define CB_STORED(name, type, key, level, tag)                                                     \
    static_assert((level) == 1, #name " belongs in cb_extra.def");
#include "common/base/cb_job_stat.def"

#define CB_STORED CHECK_ROW
#include "common/base/cb_tube_stat.def"

const struct cb_tag cb_tube_tags[] = {
#define CB_STORED(name, type, key, level, tag) CB_TAG(struct cb_tube_stats, name, level, tag),
#include "common/base/cb_tube_stat.def"
    {0},
};
