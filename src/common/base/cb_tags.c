#include "common/base/cb_tags.h"

#include "common/base/cb_assert.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "members are accessed as bytes");
static_assert(sizeof(struct cb_span) > sizeof(uint64_t), "a member's size tells its type");

void cb_tags_put(struct cb_buf *out, const struct cb_tag *table, uint32_t level, const void *object)
{
    uint32_t last = 0;
    for (const struct cb_tag *t = table; t->size > 0; t++) {
        const uint8_t *member = (const uint8_t *)object + t->offset;
        struct cb_span span = CB_SPAN_NULL;
        if (t->size == sizeof(span)) {
            memcpy(&span, member, sizeof(span));
        }
        uint64_t value = t->size == sizeof(span) ? span.len : cb_load_le(member, t->size);
        if (t->tag != 0 && value != 0) {
            CB_ASSERT(t->tag > last && t->level <= level);
            cb_put_varint(out, t->tag);
            cb_put_varint(out, value);
            cb_buf_append(out, span.ptr, span.len);
            last = t->tag;
        }
    }
    CB_ASSERT(last != 0);
    cb_put_varint(out, 0);
}

static void get_value(struct cb_reader *r, const struct cb_tag *t, uint8_t *member)
{
    if (t->size == sizeof(struct cb_span)) {
        struct cb_span span = cb_get_bytes(r, UINT8_MAX);
        r->failed |= span.len == 0;
        memcpy(member, &span, sizeof(span));
        return;
    }
    uint64_t value = cb_get_varint_max(r, t->size == sizeof(uint32_t) ? UINT32_MAX : UINT64_MAX);
    r->failed |= value == 0;
    cb_store_le(member, value, t->size);
}

void cb_tags_get(struct cb_reader *r, const struct cb_tag *table, uint32_t level, void *object)
{
    uint64_t tag = cb_get_varint(r);
    r->failed |= tag == 0;
    for (const struct cb_tag *t = table; t->size > 0 && tag != 0; t++) {
        if (t->tag == tag && t->level <= level) {
            get_value(r, t, (uint8_t *)object + t->offset);
            tag = cb_get_varint(r);
        }
    }
    r->failed |= tag != 0;
}
