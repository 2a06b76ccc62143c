#include "node/replica/replica_frame.h"

#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"

#define ENTRY_HEADER_SIZE 8
#define IS_INDEXED UINT32_C(0x80000000)           /* of the length: an entry is far shorter */
#define MARKER_MAGIC UINT64_C(0x31304b52414d4243) /* "CBMARK01" */

size_t replica_entry_frame_size(size_t len)
{
    return (ENTRY_HEADER_SIZE + len + 7) & ~(size_t)7;
}

static uint32_t checksum(struct cb_span bytes, uint64_t index)
{
    return (uint32_t)(index == 0 ? cb_hash(bytes.ptr, bytes.len)
                                 : cb_hash_seeded(bytes.ptr, bytes.len, index));
}

void replica_entry_frame_write(uint8_t *out, struct cb_span bytes, uint64_t index)
{
    size_t size = replica_entry_frame_size(bytes.len);
    cb_store_le(out, bytes.len | (index != 0 ? IS_INDEXED : 0), 4);
    cb_store_le(out + 4, checksum(bytes, index), 4);
    memcpy(out + ENTRY_HEADER_SIZE, bytes.ptr, bytes.len);
    memset(out + ENTRY_HEADER_SIZE + bytes.len, 0, size - ENTRY_HEADER_SIZE - bytes.len);
}

bool replica_entry_frame_read(struct cb_span frame, uint64_t index, struct cb_span *bytes)
{
    if (frame.len < ENTRY_HEADER_SIZE) {
        return false;
    }
    uint32_t head = (uint32_t)cb_load_le(frame.ptr, 4);
    size_t len = head & ~IS_INDEXED;
    /* The smallest frame that holds it, and no other: compared without overflow. */
    if (len > frame.len || replica_entry_frame_size(len) != frame.len) {
        return false;
    }
    *bytes = cb_span(frame.ptr + ENTRY_HEADER_SIZE, len);
    return checksum(*bytes, (head & IS_INDEXED) != 0 ? index : 0) == cb_load_le(frame.ptr + 4, 4);
}

struct cb_span replica_entry_frame_peek(struct cb_span frame)
{
    if (frame.len < ENTRY_HEADER_SIZE) {
        return CB_SPAN_NULL;
    }
    return cb_span(frame.ptr + ENTRY_HEADER_SIZE, frame.len - ENTRY_HEADER_SIZE);
}

uint32_t replica_entry_frame_checksum(struct cb_span frame)
{
    return frame.len < ENTRY_HEADER_SIZE ? 0 : (uint32_t)cb_load_le(frame.ptr + 4, 4);
}

void replica_marker_write(uint8_t out[static REPLICA_MARKER_SIZE], uint64_t index)
{
    cb_store_le(out, MARKER_MAGIC, 8);
    cb_store_le(out + 8, index, 8);
    cb_store_le(out + 16, cb_hash(out, 16), 8);
}

bool replica_marker_read(struct cb_span frame, uint64_t *index)
{
    if (frame.len != REPLICA_MARKER_SIZE || cb_load_le(frame.ptr, 8) != MARKER_MAGIC ||
        cb_load_le(frame.ptr + 16, 8) != cb_hash(frame.ptr, 16)) {
        return false;
    }
    *index = cb_load_le(frame.ptr + 8, 8);
    return true;
}
