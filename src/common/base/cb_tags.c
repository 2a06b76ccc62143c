#include "common/base/cb_tags.h"

#include "common/base/cb_assert.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "members are accessed as bytes");

void cb_tags_put(struct cb_buf *out, const struct cb_tag *table, uint32_t level, const void *object)
{
    uint32_t last = 0;
    for (const struct cb_tag *t = table; t->size > 0; t++) {
        uint64_t value = cb_load_le((const uint8_t *)object + t->offset, t->size);
        if (t->tag != 0 && value != 0) {
            CB_ASSERT(t->tag > last && t->level <= level);
            cb_put_varint(out, t->tag);
            cb_put_varint(out, value);
            last = t->tag;
        }
    }
    CB_ASSERT(last != 0);
    cb_put_varint(out, 0);
}

void cb_tags_get(struct cb_reader *r, const struct cb_tag *table, uint32_t level, void *object)
{
    uint64_t tag = cb_get_varint(r);
    r->failed |= tag == 0;
    for (const struct cb_tag *t = table; t->size > 0 && tag != 0; t++) {
        if (t->tag == tag && t->level <= level) {
            uint64_t value =
                cb_get_varint_max(r, t->size == sizeof(uint32_t) ? UINT32_MAX : UINT64_MAX);
            r->failed |= value == 0;
            cb_store_le((uint8_t *)object + t->offset, value, t->size);
            tag = cb_get_varint(r);
        }
    }
    r->failed |= tag != 0;
}
