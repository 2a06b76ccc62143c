/* Tagged fields have exactly one encoding, and a reader accepts no other. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_tags.h"

struct record {
    uint32_t fixed, small;
    uint64_t unset, large;
};

static const struct cb_tag table[] = {
    CB_TAG(struct record, fixed, 1, 0),
    CB_TAG(struct record, small, 3, 1),
    CB_TAG(struct record, unset, 3, 2),
    CB_TAG(struct record, large, 4, 3),
    {0},
};

#define BYTES(text) cb_span(text, sizeof(text) - 1)

static bool reads(struct cb_span bytes, uint32_t level, struct record *out)
{
    struct cb_reader r;
    cb_reader_init(&r, bytes);
    cb_tags_get(&r, table, level, out);
    return cb_reader_done(&r);
}

static void only_set_fields_are_stored(void **state)
{
    (void)state;
    const struct cb_span stored = BYTES("\1\5\3\x80\x80\x80\x80\x10\0");
    const struct record want = {.fixed = 9, .small = 5, .large = UINT64_C(1) << 32};
    struct record got = {.fixed = 9};
    struct cb_buf out = CB_BUF_NULL;
    cb_tags_put(&out, table, 4, &want);
    assert_true(cb_span_eq(cb_buf_span(&out), stored));
    assert_true(reads(stored, 4, &got));
    assert_memory_equal(&got, &want, sizeof(got));
    cb_buf_fini(&out);
}

static void other_encodings_are_refused(void **state)
{
    (void)state;
    struct record r;
    assert_false(reads(BYTES("\0"), 4, &r));                       /* empty */
    assert_false(reads(BYTES("\1\5"), 4, &r));                     /* truncated */
    assert_false(reads(BYTES("\1\0\0"), 4, &r));                   /* value 0 */
    assert_false(reads(BYTES("\1\5\1\5\0"), 4, &r));               /* repeated */
    assert_false(reads(BYTES("\2\5\1\5\0"), 4, &r));               /* out of order */
    assert_false(reads(BYTES("\4\5\0"), 4, &r));                   /* unknown */
    assert_false(reads(BYTES("\3\5\0"), 3, &r));                   /* above the level */
    assert_false(reads(BYTES("\1\x80\x80\x80\x80\x10\0"), 4, &r)); /* too large */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_set_fields_are_stored),
        cmocka_unit_test(other_encodings_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
