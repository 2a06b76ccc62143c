/* Proves the rule of a cluster's first start (design D12): who may take part when, that all agree
 * on one identity whatever order things happen in, and that a lost directory costs no more than
 * that member. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_rng.h"
#include "node/members/founding.h"
#include "support/seed.h"

#define MEMBERS 3

static uint64_t test_seed;

static enum founding_step step(struct founding_member self,
                               uint64_t drawn,
                               struct founding_member a,
                               struct founding_member b,
                               uint64_t *identity)
{
    const struct founding f = {.self = self, .drawn = drawn};
    const struct founding_member others[] = {a, b};
    *identity = 0;
    return founding_next(&f, others, 2, identity);
}

static const struct founding_member unknown = {.state = FOUNDING_UNKNOWN};
static const struct founding_member empty = {.state = FOUNDING_EMPTY};
static const struct founding_member prepared = {.state = FOUNDING_PREPARED, .identity = 7};
static const struct founding_member running = {.state = FOUNDING_RUNNING, .identity = 7};

static void the_first_draws_and_the_others_take_it_over(void **state)
{
    (void)state;
    uint64_t id;
    assert_int_equal(step(empty, 5, empty, unknown, &id), FOUNDING_WAIT);
    assert_int_equal(step(empty, 0, empty, empty, &id), FOUNDING_WAIT);
    assert_int_equal(step(empty, 5, empty, empty, &id), FOUNDING_PREPARE);
    assert_int_equal(id, 5);
    assert_int_equal(step(empty, 0, prepared, empty, &id), FOUNDING_PREPARE);
    assert_int_equal(id, 7);
    assert_int_equal(step(prepared, 0, prepared, empty, &id), FOUNDING_WAIT);
    assert_int_equal(step(prepared, 0, prepared, prepared, &id), FOUNDING_BEGIN);
    assert_int_equal(step(prepared, 0, running, unknown, &id), FOUNDING_BEGIN);
}

static void a_lost_directory_draws_nothing_anew(void **state)
{
    (void)state;
    uint64_t id;
    assert_int_equal(step(empty, 5, prepared, empty, &id), FOUNDING_PREPARE);
    assert_int_equal(id, 7);
    assert_int_equal(step(empty, 5, running, unknown, &id), FOUNDING_REFUSE);
}

static void another_cluster_is_not_joined(void **state)
{
    (void)state;
    uint64_t id;
    const struct founding_member other = {.state = FOUNDING_RUNNING, .identity = 8};
    assert_int_equal(step(prepared, 0, other, prepared, &id), FOUNDING_WAIT);
}

static void one_that_is_alone_needs_nobody(void **state)
{
    (void)state;
    uint64_t id;
    struct founding f = {.self = empty, .drawn = 5};
    assert_int_equal(founding_next(&f, NULL, 0, &id), FOUNDING_PREPARE);
    f.self = (struct founding_member){.state = FOUNDING_PREPARED, .identity = id};
    assert_int_equal(founding_next(&f, NULL, 0, &id), FOUNDING_BEGIN);
}

/* ---- any order ---- */

struct member {
    struct founding_member is; /* what its directory says */
    struct founding_member heard[MEMBERS];
    struct founding_member on_way[MEMBERS]; /* an answer */
    bool is_asked[MEMBERS];
    bool has_refused;
    uint64_t drawn;
};

static void start(struct member *m, int i, struct cb_rng *rng)
{
    const struct founding_member is = m->is;
    *m = (struct member){.is = is, .drawn = i == 0 ? 1 + cb_rng_below(rng, 500) : 0};
}

static void decide(struct member *m, int i)
{
    struct founding_member others[MEMBERS - 1];
    size_t n = 0;
    for (int j = 0; j < MEMBERS; j++) {
        if (j != i) {
            others[n++] = m->heard[j];
        }
    }
    const struct founding f = {.self = m->is, .drawn = m->drawn};
    uint64_t identity;
    switch (founding_next(&f, others, n, &identity)) {
    case FOUNDING_WAIT:
        break;
    case FOUNDING_PREPARE:
        m->is = (struct founding_member){.state = FOUNDING_PREPARED, .identity = identity};
        break;
    case FOUNDING_BEGIN:
        m->is.state = FOUNDING_RUNNING;
        break;
    case FOUNDING_REFUSE:
        m->has_refused = true;
        break;
    }
}

/* One of them asks another, hears its answer, or decides. */
static void move(struct member *members, struct cb_rng *rng)
{
    int i = (int)cb_rng_below(rng, MEMBERS);
    int j = (int)cb_rng_below(rng, MEMBERS);
    struct member *m = &members[i];
    if (m->is.state == FOUNDING_RUNNING || m->has_refused) {
        return;
    }
    if (i == j) {
        decide(m, i);
    } else if (m->is_asked[j]) {
        m->heard[j] = m->on_way[j];
        m->is_asked[j] = false;
    } else if (!members[j].has_refused) {
        m->on_way[j] = members[j].is;
        m->is_asked[j] = true;
    }
}

static void run(struct cb_rng *rng, bool loses)
{
    struct member members[MEMBERS] = {0};
    uint64_t lost_at = loses ? cb_rng_below(rng, 200) : UINT64_MAX;
    for (int i = 0; i < MEMBERS; i++) {
        members[i].is = empty;
        start(&members[i], i, rng);
    }
    for (uint64_t t = 0; t < 2000; t++) {
        if (t == lost_at) {
            int i = (int)cb_rng_below(rng, MEMBERS);
            members[i].is = cb_rng_below(rng, 2) == 0 ? empty : members[i].is; /* or a restart */
            start(&members[i], i, rng);
        }
        move(members, rng);
    }
    uint64_t identity = 0;
    for (int i = 0; i < MEMBERS; i++) {
        if (members[i].is.state == FOUNDING_RUNNING) {
            assert_true(identity == 0 || identity == members[i].is.identity);
            identity = members[i].is.identity;
        }
        assert_true(members[i].is.state == FOUNDING_RUNNING || members[i].has_refused);
    }
}

static void whatever_the_order_all_agree(void **state)
{
    (void)state;
    struct cb_rng rng;
    cb_rng_init(&rng, test_seed);
    for (int i = 0; i < 20000; i++) {
        run(&rng, i % 2 == 0);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_draws_and_the_others_take_it_over),
        cmocka_unit_test(a_lost_directory_draws_nothing_anew),
        cmocka_unit_test(another_cluster_is_not_joined),
        cmocka_unit_test(one_that_is_alone_needs_nobody),
        cmocka_unit_test(whatever_the_order_all_agree),
    };
    test_seed = seed_of_test(argc, argv);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
