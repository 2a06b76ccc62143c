#include "common/base/cb_group.h"

#include "common/base/cb_json_path.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_sha256.h"

#define DIGEST_DIGITS 32
#define UNIT_LEN 6 /* of \uXXXX */
#define NO_UNIT UINT32_MAX

static const char hex_digits[] = "0123456789abcdef";

struct cb_span cb_group_name(struct cb_span value, uint8_t name[CB_GROUP_NAME_MAX])
{
    value = value.len > 0 ? value : cb_span_str("\"\"");
    if (value.len <= CB_GROUP_NAME_MAX) {
        return cb_span(memcpy(name, value.ptr, value.len), value.len);
    }
    size_t len = CB_GROUP_NAME_MAX - DIGEST_DIGITS - 1;
    while (len > 0 && (value.ptr[len] & 0xc0) == 0x80) { /* inside a UTF-8 character */
        len--;
    }
    memcpy(name, value.ptr, len);
    name[len++] = '#';
    uint8_t digest[CB_SHA256_SIZE];
    cb_sha256_labelled(CB_SPAN_NULL, value, digest);
    for (unsigned i = 0; i < DIGEST_DIGITS / 2; i++) {
        name[len++] = (uint8_t)hex_digits[digest[i] >> 4];
        name[len++] = (uint8_t)hex_digits[digest[i] & 15];
    }
    return cb_span(name, len);
}

/* Returns the UTF-16 code unit that is escaped at this offset, or NO_UNIT. */
static uint32_t unit_at(struct cb_span text, size_t at)
{
    if (at + UNIT_LEN > text.len || text.ptr[at] != '\\' || text.ptr[at + 1] != 'u') {
        return NO_UNIT;
    }
    uint32_t unit = 0;
    for (size_t i = at + 2; i < at + UNIT_LEN; i++) {
        int c = text.ptr[i];
        const char *digit = strchr(hex_digits, c >= 'A' && c <= 'F' ? c - 'A' + 'a' : c);
        if (digit == NULL || c == 0) {
            return NO_UNIT;
        }
        unit = unit << 4 | (uint32_t)(digit - hex_digits);
    }
    return unit;
}

static size_t put_utf8(uint8_t *out, uint32_t code)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    size_t more = (size_t)(code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    for (size_t i = more; i > 0; i--, code >>= 6) {
        out[i] = (uint8_t)(0x80 | (code & 0x3f));
    }
    out[0] = (uint8_t)(leads[more] | code);
    return more + 1;
}

size_t cb_json_unescape(struct cb_span text, uint8_t *out)
{
    static const uint8_t simple[UINT8_MAX + 1] = {
        ['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
        ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
    size_t len = 0;
    for (size_t at = 0; at < text.len;) {
        uint32_t code = unit_at(text, at);
        if (code != NO_UNIT) {
            at += UNIT_LEN;
            if (code >> 10 == 0xd800 >> 10 && unit_at(text, at) >> 10 == 0xdc00 >> 10) {
                code = 0x10000 + ((code & 0x3ff) << 10 | (unit_at(text, at) & 0x3ff));
                at += UNIT_LEN;
            }
            len += put_utf8(out + len, code);
        } else if (text.ptr[at] == '\\' && at + 1 < text.len && simple[text.ptr[at + 1]] != 0) {
            out[len++] = simple[text.ptr[at + 1]];
            at += 2;
        } else {
            out[len++] = text.ptr[at++];
        }
    }
    return len;
}

struct cb_span
cb_group_of_body(struct cb_span body, struct cb_span path, uint8_t name[CB_GROUP_NAME_MAX])
{
    struct cb_span value = cb_json_path_find(body, path);
    if (value.len == 0) {
        return CB_SPAN_NULL;
    }
    if (value.ptr[0] != '"') {
        return cb_group_name(value, name);
    }
    uint8_t *plain = cb_malloc(value.len);
    size_t len = cb_json_unescape(cb_span(value.ptr + 1, value.len - 2), plain);
    value = cb_group_name(cb_span(plain, len), name);
    cb_free(plain);
    return value;
}
