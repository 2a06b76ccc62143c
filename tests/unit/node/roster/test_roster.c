/* Proves that the stored form of a roster is frozen, what is none, and which of two addresses
 * wins. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/roster/roster.h"

#define STORED "1 n1 a:11301\n4503599627370497+2 n4 [::1]:5\n"

static void the_stored_form_is_frozen(void **state)
{
    (void)state;
    struct roster r;
    struct cb_buf text = CB_BUF_NULL;
    assert_true(roster_parse(&r, cb_span_str(STORED)));
    assert_string_equal(roster_find(&r, 1)->raft, "a:11302");
    assert_int_equal(roster_find_name(&r, "n4")->move, 2);
    assert_string_equal(roster_grpc_of(&r, 2), "");
    roster_format(&r, &text);
    assert_true(cb_span_eq(cb_buf_span(&text), cb_span_str(STORED)));
    cb_buf_fini(&text);
}

static void damage_is_no_roster(void **state)
{
    (void)state;
    static const char *const texts[] = {"",         "1 n1 a:1",       "0 n1 a:1\n", "1  a:1\n",
                                        "1 n1 a\n", "1 n1 a:65535\n", "x n1 a:1\n", "1 n1 a:1\n2"};
    struct roster r;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_false(roster_parse(&r, cb_span_str(texts[i])));
    }
    r.n = 0;
    for (uint64_t id = 1; id <= CB_CLUSTER_NODES_MAX + 1; id++) {
        assert_int_equal(roster_add(&r, id, cb_span_str("n"), cb_span_str("a:1")),
                         id <= CB_CLUSTER_NODES_MAX);
    }
}

static void all_take_the_same_move_in_any_order(void **state)
{
    (void)state;
    struct roster a, b;
    assert_true(roster_parse(&a, cb_span_str(STORED)));
    b = a;
    assert_false(roster_move(&a, 1, "z:1", 0) || roster_move(&a, 9, "z:1", 1) ||
                 roster_move(&a, 1, "z", 1));
    assert_true(roster_move(&a, 1, "z:1", 1) && roster_move(&a, 1, "b:1", 2) &&
                roster_move(&a, 1, "c:1", 2));
    assert_false(roster_equal(&a, &b));
    assert_true(roster_move(&b, 1, "c:1", 2));
    assert_false(roster_move(&b, 1, "c:1", 2) || roster_move(&b, 1, "b:1", 2) ||
                 roster_move(&b, 1, "z:1", 1));
    assert_true(roster_equal(&a, &b));
    assert_string_equal(a.members[0].raft, "c:2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_stored_form_is_frozen),
        cmocka_unit_test(damage_is_no_roster),
        cmocka_unit_test(all_take_the_same_move_in_any_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
