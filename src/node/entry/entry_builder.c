#include "node/entry/entry_builder.h"

#include "common/base/cb_assert.h"
#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_limits.h"

#define PREFIX_SIZE 16u /* version, length, checksum */

void entry_builder_init(struct entry_builder *b)
{
    cb_buf_init(&b->bytes);
    entry_builder_reset(b);
}

void entry_builder_fini(struct entry_builder *b)
{
    cb_buf_fini(&b->bytes);
}

void entry_builder_reset(struct entry_builder *b)
{
    b->n_items = 0;
    cb_buf_clear(&b->bytes);
    cb_buf_shrink(&b->bytes, CB_BATCH_SIZE_LARGE);
    memset(cb_buf_reserve(&b->bytes, ENTRY_HEADER_SIZE), 0, ENTRY_HEADER_SIZE);
    cb_buf_commit(&b->bytes, ENTRY_HEADER_SIZE);
}

static void add_open(struct cb_buf *b, const struct jsm_item *item)
{
    CB_ASSERT(item->name.len >= 1 && item->name.len <= CB_PROXY_NAME_MAX);
    CB_ASSERT(item->address.len <= CB_ADDRESS_MAX);
    cb_put_bytes(b, item->name);
    cb_put_u64(b, item->incarnation.started_ns);
    cb_put_u64(b, item->incarnation.random);
    cb_put_bytes(b, item->address);
}

void entry_item_encode(struct cb_buf *out, const struct jsm_item *item)
{
    cb_put_u8(out, (uint8_t)item->kind);
    switch (item->kind) {
    case JSM_ITEM_OPEN:
        add_open(out, item);
        break;
    case JSM_ITEM_END_SESSION:
    case JSM_ITEM_ATTACHED:
    case JSM_ITEM_DETACHED:
        cb_put_varint(out, item->session);
        break;
    case JSM_ITEM_RESUME:
    case JSM_ITEM_CLOCK:
        break;
    case JSM_ITEM_ACK:
    case JSM_ITEM_TAG:
        cb_put_varint(out, item->session);
        cb_put_varint(out, item->number);
        break;
    case JSM_ITEM_COUNTS:
        CB_ASSERT(item->counter < JSM_COUNTER_COUNT);
        cb_put_u8(out, (uint8_t)item->counter);
        cb_put_varint(out, item->number);
        break;
    case JSM_ITEM_REQUEST:
        cb_put_varint(out, item->session);
        cb_put_varint(out, item->number);
        cb_command_encode(out, &item->command);
        break;
    case JSM_ITEM_LOWER_LIMITS:
        cb_put_varint(out, item->lowered.watches);
        cb_put_varint(out, item->lowered.remembered);
        cb_put_varint(out, item->lowered.idle_tubes);
        break;
    case JSM_ITEM_CAPACITY:
        cb_put_varint(out, item->capacity.jobs);
        cb_put_varint(out, item->capacity.bytes);
        break;
    case JSM_ITEM_CONN:
        cb_put_varint(out, item->session);
        cb_command_encode(out, &item->command);
        break;
    case JSM_ITEM_SPACE:
    case JSM_ITEM_EXPIRE_JOB:
    case JSM_ITEM_EXTEND_TTRS:
        cb_put_varint(out, item->number);
        break;
    case JSM_ITEM_LEVEL:
        CB_ASSERT(item->name.len <= JSM_VERSION_MAX);
        cb_put_varint(out, item->number);
        cb_put_bytes(out, item->name);
        break;
    case JSM_ITEM_OPERATION:
        cb_command_encode(out, &item->command);
        break;
    case JSM_ITEM_KIND_END:
        CB_UNREACHABLE("an item without a kind");
    }
}

void entry_builder_add(struct entry_builder *b, const struct jsm_item *item)
{
    entry_item_encode(&b->bytes, item);
    b->n_items++;
}

void entry_builder_add_encoded(struct entry_builder *b, struct cb_span item)
{
    cb_buf_append(&b->bytes, item.ptr, item.len);
    b->n_items++;
}

struct cb_span entry_builder_finish(struct entry_builder *b, const struct entry_header *h)
{
    size_t len = cb_buf_len(&b->bytes);
    CB_ASSERT(len <= CB_ENTRY_SIZE_MAX && b->n_items <= CB_ENTRY_COMMANDS_MAX);
    uint8_t *p = b->bytes.base + b->bytes.start;
    cb_store_le(p, ENTRY_FORMAT, 4);
    cb_store_le(p + 4, len, 4);
    cb_store_le(p + 16, h->stamp_ns, 8);
    cb_store_le(p + 24, h->term, 8);
    cb_store_le(p + 32, h->proposer, 8);
    cb_store_le(p + 40, h->batch, 8);
    cb_store_le(p + 48, b->n_items, 2);
    cb_store_le(p + 50, h->allowance.is_set ? h->allowance.steps + 1u : 0, 2);
    /* The length seeds the checksum, so that a damaged one is found too. */
    cb_store_le(p + 8, cb_hash_seeded(p + PREFIX_SIZE, len - PREFIX_SIZE, len), 8);
    return cb_span(p, len);
}
