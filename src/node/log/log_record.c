#include "node/log/log_record.h"

#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"

#define MAGIC_2 UINT64_C(0x32676f6c6c6f6f63) /* "coollog2" */
#define MAGIC_3 UINT64_C(0x33676f6c6c6f6f63) /* "coollog3" */
#define OLD_MAGIC 1
#define HEAD LOG_RECORD_HEAD
#define HASHED_FROM 16
#define SECTOR 512 /* is on the disk whole or not at all */
#define BASE_HEAD 24
#define ENTRY_HEAD 16

static size_t round_up(size_t n, size_t to)
{
    return (n + to - 1) / to * to;
}

static size_t head_size(const struct log_record *r)
{
    return r->salt != 0 ? HEAD + sizeof r->salt : HEAD;
}

static uint64_t magic_for(uint64_t salt)
{
    return salt != 0 ? MAGIC_3 : MAGIC_2;
}

static size_t base_size(const struct log_record *r)
{
    return r->has_base ? BASE_HEAD + round_up(r->base.bytes.len, 8) : 0;
}

static size_t exact_size(const struct log_record *r)
{
    size_t size = head_size(r) + base_size(r) + r->count * (size_t)ENTRY_HEAD;
    for (uint32_t i = 0; i < r->count; i++) {
        size += r->entries[i].bytes.len;
    }
    return size;
}

size_t log_record_size(const struct log_record *r)
{
    return round_up(exact_size(r), LOG_BLOCK);
}

static uint8_t *put(uint8_t *p, struct cb_span s)
{
    if (s.len > 0) {
        memcpy(p, s.ptr, s.len);
    }
    return p + s.len;
}

static uint8_t *write_base(uint8_t *p, const struct log_record *r)
{
    uint8_t *end = p + base_size(r);
    cb_store_le(p, r->base.index, 8);
    cb_store_le(p + 8, r->base.term, 8);
    cb_store_le(p + 16, r->keep, 8);
    uint8_t *rest = put(p + BASE_HEAD, r->base.bytes);
    memset(rest, 0, (size_t)(end - rest));
    return end;
}

void log_record_write(uint8_t *out, const struct log_record *r)
{
    CB_ASSERT(r->base.bytes.len <= LOG_BASE_MAX);
    const uint64_t head[] = {magic_for(r->salt), 0, r->seq, r->after, r->durable, r->first};
    size_t size = exact_size(r);
    for (size_t i = 0; i < sizeof head / sizeof head[0]; i++) {
        cb_store_le(out + 8 * i, head[i], 8);
    }
    cb_store_le(out + 48, size, 4);
    cb_store_le(out + 52, r->count, 4);
    /* With the bytes that are not there to fill it up: their number is not lost. */
    cb_store_le(out + 56, r->has_base ? BASE_HEAD + r->base.bytes.len : 0, 4);
    cb_store_le(out + 60, 0, 4);
    cb_store_le(out + HEAD, r->salt, 8); /* overwritten in format 2 */
    uint8_t *p = r->has_base ? write_base(out + head_size(r), r) : out + head_size(r);
    for (uint32_t i = 0; i < r->count; i++, p += ENTRY_HEAD) {
        cb_store_le(p, r->entries[i].term, 8);
        cb_store_le(p + 8, r->entries[i].bytes.len, 4);
        cb_store_le(p + 12, r->entries[i].kind, 4);
    }
    for (uint32_t i = 0; i < r->count; i++) {
        p = put(p, r->entries[i].bytes);
    }
    CB_ASSERT(p == out + size);
    memset(p, 0, round_up(size, LOG_BLOCK) - size);
    cb_store_le(out + 8, cb_hash(out + HASHED_FROM, size - HASHED_FROM), 8);
}

static void read_base(const uint8_t *p, size_t len, struct log_record *out)
{
    out->has_base = true;
    out->base.index = cb_load_le(p, 8);
    out->base.term = cb_load_le(p + 8, 8);
    out->keep = cb_load_le(p + 16, 8);
    out->base.bytes = cb_span(p + BASE_HEAD, len - BASE_HEAD);
}

static uint64_t salt_of(struct cb_span bytes)
{
    bool has_salt = bytes.len >= LOG_BLOCK && cb_load_le(bytes.ptr, 8) == MAGIC_3;
    return has_salt ? cb_load_le(bytes.ptr + HEAD, 8) : 0;
}

/* Returns whether the numbers are in range and the parts add up to `exact` bytes. */
static bool is_consistent(const uint8_t *p, const struct log_record *r, size_t exact)
{
    size_t heads = head_size(r) + base_size(r);
    uint64_t sum = heads + (uint64_t)r->count * ENTRY_HEAD;
    for (size_t i = 0; i < r->count && sum <= exact; i++) {
        sum += cb_load_le(p + heads + i * ENTRY_HEAD + 8, 4);
    }
    return sum == exact && r->first > 0 &&
           (r->seq | r->first | r->keep | r->base.index) < LOG_NUMBER_MAX;
}

bool log_record_read_salted(struct cb_span bytes,
                            uint64_t salt,
                            struct log_record *out,
                            size_t *size)
{
    const uint8_t *p = bytes.ptr;
    if (bytes.len < LOG_BLOCK || cb_load_le(p, 8) != magic_for(salt) || salt_of(bytes) != salt) {
        return false;
    }
    size_t exact = (size_t)cb_load_le(p + 48, 4);
    size_t base = (size_t)cb_load_le(p + 56, 4);
    if (exact < HEAD || exact > bytes.len ||
        cb_hash(p + HASHED_FROM, exact - HASHED_FROM) != cb_load_le(p + 8, 8)) {
        return false;
    }
    if (base > 0 && (base < BASE_HEAD || base > BASE_HEAD + LOG_BASE_MAX)) {
        return false;
    }
    *out = (struct log_record){
        .salt = salt,
        .seq = cb_load_le(p + 16, 8),
        .after = cb_load_le(p + 24, 8),
        .durable = cb_load_le(p + 32, 8),
        .first = cb_load_le(p + 40, 8),
        .count = (uint32_t)cb_load_le(p + 52, 4),
    };
    if (base > 0) {
        read_base(p + head_size(out), base, out);
    }
    *size = round_up(exact, LOG_BLOCK);
    return is_consistent(p, out, exact);
}

bool log_record_read(struct cb_span bytes, struct log_record *out, size_t *size)
{
    return log_record_read_salted(bytes, salt_of(bytes), out, size);
}

static bool is_zero(struct cb_span bytes, size_t from, size_t to)
{
    for (size_t i = from; i < bytes.len && i < to; i++) {
        if (bytes.ptr[i] != 0) {
            return false;
        }
    }
    return true;
}

bool log_record_is_padded(struct cb_span bytes)
{
    size_t exact = (size_t)cb_load_le(bytes.ptr + 48, 4);
    return is_zero(bytes, exact, round_up(exact, SECTOR));
}

bool log_record_is_old(struct cb_span file)
{
    return file.len >= 8 && cb_load_le(file.ptr, 8) == OLD_MAGIC;
}

bool log_record_may_begin(struct cb_span file)
{
    uint64_t magic = file.len >= 8 ? cb_load_le(file.ptr, 8) : 0;
    return magic == MAGIC_2 || magic == MAGIC_3 || is_zero(file, 0, SECTOR);
}

void log_record_entries(struct cb_span bytes, const struct log_record *r, struct log_entry *out)
{
    const uint8_t *head = bytes.ptr + head_size(r) + base_size(r);
    const uint8_t *p = head + r->count * (size_t)ENTRY_HEAD;
    for (uint32_t i = 0; i < r->count; i++, head += ENTRY_HEAD) {
        out[i] = (struct log_entry){
            .term = cb_load_le(head, 8),
            .kind = (uint32_t)cb_load_le(head + 12, 4),
            .bytes = cb_span(p, (size_t)cb_load_le(head + 8, 4)),
        };
        p += out[i].bytes.len;
    }
}
