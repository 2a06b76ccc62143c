/* Proves that a pool lends no more than its limits, and that every borrower gets its turn. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "node/budget/budget_pool.h"

#include <cmocka.h>

static struct budget_pool pool;
static struct budget_loan a, b, c;

static int setup(void **state)
{
    (void)state;
    a = b = c = (struct budget_loan){0};
    budget_pool_init(&pool);
    budget_pool_limit(&pool, 100, 400);
    return 0;
}

static void a_later_loan_does_not_overtake(void **state)
{
    (void)state;
    assert_true(budget_loan_request(&pool, &a, 300));
    assert_false(budget_loan_is_contended(&a));
    assert_false(budget_loan_request(&pool, &b, 350));
    assert_false(budget_loan_request(&pool, &c, 50));
    assert_false(budget_loan_request(&pool, &b, 360));
    assert_true(budget_loan_is_contended(&a));
    assert_null(budget_pool_grant(&pool));
    budget_loan_set(&pool, &a, 10); /* it stays in its lane */
    assert_ptr_equal(budget_pool_grant(&pool), &b);
    assert_int_equal(pool.large.lent, 370);
    assert_null(budget_pool_grant(&pool));
    budget_loan_set(&pool, &b, 0);
    assert_ptr_equal(budget_pool_grant(&pool), &c);
}

static void small_loans_do_not_wait_for_large_ones(void **state)
{
    (void)state;
    assert_true(budget_loan_request(&pool, &a, 400));
    assert_false(budget_loan_request(&pool, &b, 400));
    assert_true(budget_loan_request(&pool, &c, budget_pool_portion(&pool)));
}

static void a_loan_above_the_limit_gets_the_empty_lane(void **state)
{
    (void)state;
    assert_true(budget_loan_request(&pool, &a, 30));
    assert_false(budget_loan_request(&pool, &b, 1000));
    budget_loan_set(&pool, &a, 0);
    assert_ptr_equal(budget_pool_grant(&pool), &b);
}

static void a_borrower_that_leaves_frees_its_place(void **state)
{
    (void)state;
    assert_true(budget_loan_request(&pool, &a, 300));
    assert_false(budget_loan_request(&pool, &b, 300));
    assert_false(budget_loan_request(&pool, &c, 100));
    budget_loan_set(&pool, &b, 0);
    assert_ptr_equal(budget_pool_grant(&pool), &c);
}

static void bytes_taken_without_a_request_count(void **state)
{
    (void)state;
    budget_loan_set(&pool, &a, 500);
    assert_true(budget_loan_is_contended(&a));
    assert_false(budget_loan_request(&pool, &b, 30));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_later_loan_does_not_overtake, setup),
        cmocka_unit_test_setup(small_loans_do_not_wait_for_large_ones, setup),
        cmocka_unit_test_setup(a_loan_above_the_limit_gets_the_empty_lane, setup),
        cmocka_unit_test_setup(a_borrower_that_leaves_frees_its_place, setup),
        cmocka_unit_test_setup(bytes_taken_without_a_request_count, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
