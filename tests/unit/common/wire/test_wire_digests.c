/* Proves that the bytes by which nodes compare their states are those that were frozen, that they
 * come back as they were, and that what is wrong in them is refused. */
#include "common/wire/wire_exchange.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/cb_bytes.h"
#include "unit/common/wire/golden.h"

static void a_request_is_frozen(void **state)
{
    (void)state;
    const struct wire_identify_request m = {.cluster = 3, .id = 2};
    struct wire_identify_request back;
    struct cb_buf b = CB_BUF_NULL;
    wire_identify_request_encode(&m, &b);
    assert_golden(&b, "0803"
                      "1002");
    assert_int_equal(wire_identify_request_decode(&back, cb_buf_span(&b)), WIRE_OK);
    assert_true(back.cluster == 3 && back.id == 2);
    assert_int_equal(wire_identify_request_decode(&back, cb_span_str("\xff")), WIRE_BAD_ENCODING);
    cb_buf_fini(&b);
}

/* Decodes `bytes` as the digests in an ExchangeReply. */
static enum wire_error decode(struct wire_digests_reply *back, struct cb_span bytes)
{
    struct wire_exchange_reply reply;
    struct cb_buf b = CB_BUF_NULL;
    cb_buf_append_str(&b, "\x0a\x04\x08\x01\x18\x02\x1a"); /* `who`, and the tag of `digests` */
    cb_put_bytes(&b, bytes);
    enum wire_error e = wire_exchange_reply_decode(&reply, cb_buf_span(&b));
    *back = reply.digests;
    cb_buf_fini(&b);
    return e;
}

static void a_reply_is_frozen(void **state)
{
    (void)state;
    const struct wire_exchange_reply m = {
        .who = {.state = 1, .id = 2},
        .digests = {
            .cluster = 3, .id = 2, .n = 2, .index = {1024, 2048}, .digest = {1, UINT64_MAX}}};
    struct wire_exchange_reply back;
    const struct wire_digests_reply *d = &back.digests;
    struct cb_buf b = CB_BUF_NULL;
    wire_exchange_reply_encode(&m, &b);
    assert_golden(&b, "0a0408011802"
                      "1200"
                      "1a1c"
                      "0803"
                      "1002"
                      "1a0480088010"
                      "22100100000000000000ffffffffffffffff");
    assert_int_equal(wire_exchange_reply_decode(&back, cb_buf_span(&b)), WIRE_OK);
    assert_true(d->cluster == 3 && d->id == 2 && d->n == 2);
    assert_true(d->index[1] == 2048 && d->digest[0] == 1 && d->digest[1] == UINT64_MAX);
    cb_buf_fini(&b);
}

/* Decodes `n` checkpoints: the first has the index `first`, and the others 5. */
static enum wire_error checkpoints(uint8_t first, int n)
{
    struct wire_digests_reply back;
    struct cb_buf b = CB_BUF_NULL;
    for (int i = 0; i < n; i++) {
        const uint8_t fields[11] = {0x18, i == 0 ? first : 5, 0x21};
        cb_buf_append(&b, fields, sizeof fields);
    }
    enum wire_error e = decode(&back, cb_buf_span(&b));
    cb_buf_fini(&b);
    return e;
}

static void what_is_wrong_is_refused(void **state)
{
    (void)state;
    struct wire_digests_reply back;
    assert_int_equal(checkpoints(4, 2), WIRE_OK);
    assert_int_equal(checkpoints(5, 2), WIRE_BAD_RANGE); /* an index that does not rise */
    assert_int_equal(checkpoints(0, 2), WIRE_BAD_RANGE);
    assert_int_equal(checkpoints(4, CB_DIGESTS_TOLD + 1), WIRE_BAD_LENGTH);
    assert_int_equal(decode(&back, cb_span_str("\x1a\x01\x07")), WIRE_BAD_RANGE); /* no digest */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_is_frozen),
        cmocka_unit_test(a_reply_is_frozen),
        cmocka_unit_test(what_is_wrong_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
