/* Proves that a listing, however it is cut into pages, names exactly the jobs that stats-job knows,
 * in order: under random commands, amid long kicks, and after loading. Also that the index behind
 * it stays small when few jobs outlive many. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/cb_rng.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/failure_origin.h"
#include "support/jsm_script.h"
#include "support/seed.h"

static struct cb_rng rng;

static unsigned below(uint64_t n)
{
    return (unsigned)cb_rng_below(&rng, n);
}

#define RUN(s, ...)                                                                                \
    do {                                                                                           \
        char line[128];                                                                            \
        (void)snprintf(line, sizeof(line), __VA_ARGS__);                                           \
        jsm_script_run(s, line);                                                                   \
    } while (0)

struct seen {
    const struct jsm_listing *listing;
    unsigned room, n;
    struct jsm_job_view last;
};

static bool is_of_tube(const struct jsm_job_view *v, const struct jsm_listing *l)
{
    return l->tube.len == 0 || cb_span_eq(v->tube, l->tube) ||
           (l->condition == CB_CONDITION_FAILED && cb_span_eq(v->extras.origin, l->tube));
}

static bool visit(void *data, const struct jsm_job_view *v)
{
    struct seen *s = data;
    enum jsm_order order = s->listing->order;
    if (s->room == 0) {
        return false;
    }
    assert_true(s->listing->states & JSM_STATE_BIT(v->state));
    assert_true(is_of_tube(v, s->listing));
    if (s->n > 0 && order == JSM_ORDER_PRIORITY && v->pri != s->last.pri) {
        assert_true(v->pri > s->last.pri);
    } else if (s->n > 0) {
        assert_true(order == JSM_ORDER_NEWEST ? v->id < s->last.id : v->id > s->last.id);
    }
    s->last = *v;
    s->room--;
    s->n++;
    return true;
}

static bool is_in_condition(const struct jsm_job_view *v, enum cb_condition condition)
{
    return condition == CB_CONDITION_FAILED
               ? v->state == CB_STATE_BURIED || v->extras.origin.len > 0
           : condition == CB_CONDITION_RETRYING ? v->state == CB_STATE_DELAYED && v->releases > 0
                                                : true;
}

static unsigned count_one_by_one(const struct jsm *m, const struct jsm_listing *l)
{
    unsigned n = 0;
    for (uint64_t id = 1; id < jsm_read_next_id(m); id++) {
        struct jsm_job_view v;
        bool is_behind = l->order == JSM_ORDER_NEWEST ? id <= l->from : id >= l->from;
        n += (l->from == 0 || is_behind) && jsm_read_job(m, id, &v) && is_of_tube(&v, l) &&
             is_in_condition(&v, l->condition) && (l->states & JSM_STATE_BIT(v.state)) != 0;
    }
    return n;
}

static void check_a_listing(const struct jsm *m)
{
    struct jsm_listing l = {.tube = cb_span_str("default"), .order = below(3), .visit = visit};
    struct seen seen = {.listing = &l};
    bool by_age = l.order != JSM_ORDER_PRIORITY;
    l.data = &seen;
    l.condition = by_age ? below(CB_CONDITION_END) : CB_CONDITION_NONE;
    l.tube.len = l.condition != CB_CONDITION_NONE && below(2) ? 0 : l.tube.len;
    l.states = by_age ? below(32) & JSM_STATES_ALL : JSM_STATE_BIT(CB_STATE_READY);
    l.from = by_age ? below(2) * below(jsm_read_next_id(m) + 2) : 0;
    l.steps = by_age ? 1 + below(100) : UINT32_MAX;
    if (!jsm_list_is_possible(m, &l)) {
        assert_true(jsm_is_settling(m));
        return;
    }
    unsigned wanted = count_one_by_one(m, &l);
    do {
        seen.room = 1 + below(90);
        l.from = jsm_list(m, &l);
    } while (l.from != 0);
    assert_int_equal(seen.n, wanted);
}

static void run_random(bool reload, unsigned rounds)
{
    struct jsm_script *s = jsm_script_create(reload);
    jsm_script_run(s, "steps 1; c2> use other");
    for (unsigned i = 0; i < rounds; i++) {
        unsigned id = 1 + below(jsm_read_next_id(jsm_script_machine(s)));
        unsigned dice = below(100);
        if (dice < (i < rounds / 3 ? 70u : 5u)) {
            RUN(s, "c%d> put %u %u 60 x", 1 + (below(8) == 0), below(5), below(2) * 99);
        } else if (dice < 85) {
            RUN(s, "c1> delete %u", id);
        } else if (dice < 90) {
            RUN(s, "c1> reserve-job %u; c1> error %u x; c1> release %u 3 99", id, id, id);
        } else if (dice < 99) {
            RUN(s, "c1> reserve-job %u; c1> bury %u 3", id, id + below(2));
        } else {
            RUN(s, "c1> kick 20");
        }
        check_a_listing(jsm_script_machine(s));
    }
    jsm_script_destroy(s);
}

static void pages_hold_what_stats_job_knows(void **state)
{
    (void)state;
    run_random(false, 3000);
    run_random(true, 500);
}

static void move_at_random(struct jsm_script *s)
{
    enum { JOBS = 600 };
    struct jsm *m = jsm_script_machine(s);
    jsm_script_run(s, "c1> use other");
    for (unsigned i = 0; i < JOBS; i++) {
        jsm_script_run(s, "c1> put 1 0 60 x");
    }
    for (unsigned i = 0; i < 6 * JOBS; i++) {
        struct jsm_job *j = jsm_job_get(m, 1 + below(JOBS));
        bool leaves = below(10) < (i < 3 * JOBS ? 1u : 9u);
        jsm_job_move(j, JSM_BY_REDRIVE, m->tubes[leaves]);
        const char *origins[] = {"", "default", "third"};
        jsm_failure_set_origin(j, cb_span_str(origins[below(3)]));
        jsm_job_make_due_in(j, JSM_BY_REDRIVE, 0);
        if (below(2) == 0) {
            jsm_job_bury(j, JSM_BY_OPERATOR_BURY);
        }
        check_a_listing(m);
    }
}

static void jobs_enter_a_tube_in_any_order(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    move_at_random(s);
    jsm_script_destroy(s);
}

static void dead_letters_beyond_the_index_are_listed(void **state)
{
    (void)state;

    struct jsm_script *s = jsm_script_create(false);
    struct jsm *m = jsm_script_machine(s);
    m->failure_index->max_origin_ids = 100;
    move_at_random(s);
    assert_true(jsm_origin_find(m, cb_span_str("default"))->n_unindexed > 0);

    jsm_script_destroy(s);
}

static void dead_letters_of_other_tubes_cost_no_steps(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct jsm *m = jsm_script_machine(s);
    for (unsigned id = 1; id <= 500; id++) {
        jsm_script_run(s, "c1> put 1 0 60 x");
        jsm_failure_set_origin(jsm_job_get(m, id), cb_span_str(id % 100 == 1 ? "rare" : "common"));
        jsm_job_bury(jsm_job_get(m, id), JSM_BY_OPERATOR_BURY);
    }
    struct jsm_listing l = {.tube = cb_span_str("rare"),
                            .condition = CB_CONDITION_FAILED,
                            .states = JSM_STATES_ALL,
                            .steps = 50,
                            .visit = visit};
    struct seen seen = {.listing = &l, .room = 25};
    l.data = &seen;
    assert_int_equal(jsm_list(m, &l), 0);
    assert_int_equal(seen.n, 5);
    jsm_script_destroy(s);
}

static void few_old_jobs_keep_few_blocks(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    for (unsigned id = 1; id <= 64 * 30; id++) {
        RUN(s, "c1> put 1 0 60 x; c1> delete %u", id % 64 == 0 ? 0 : id);
    }
    const struct jsm *m = jsm_script_machine(s);
    const struct cb_list *blocks = &m->tubes[0]->catalog.blocks;
    assert_ptr_equal(blocks->next->next, blocks->prev);
    jsm_script_destroy(s);
}

static void the_oldest_ready_job_need_not_be_the_next(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    const struct jsm *m = jsm_script_machine(s);
    jsm_script_run(s, "c1> put 1 99 60 a");
    assert_int_equal(jsm_read_oldest_age_ns(m, 0), JSM_NEVER);
    jsm_script_run(s, "+1; c1> put 9 0 60 b; +2; c1> put 1 0 60 c");
    assert_int_equal(jsm_read_oldest_age_ns(m, 0), 2 * CB_NS_PER_S);
    jsm_script_destroy(s);
}

static void a_delay_is_no_part_of_the_age(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    const struct jsm *m = jsm_script_machine(s);
    jsm_script_run(s, "c1> put 1 99 60 a; +100");
    assert_int_equal(jsm_read_oldest_age_ns(m, 0), CB_NS_PER_S);
    jsm_script_run(s, "c1> delete 1; c1> put 1 99 60 b; +50; c1> put 1 0 60 c; +50");
    assert_int_equal(jsm_read_oldest_age_ns(m, 0), 50 * CB_NS_PER_S);
    jsm_script_run(s, "c1> delete 2; c1> delete 3; c1> put 1 99 60 d; c1> kick 1; +7");
    assert_int_equal(jsm_read_oldest_age_ns(m, 0), 7 * CB_NS_PER_S);
    jsm_script_destroy(s);
}

int main(int argc, char **argv)
{
    cb_rng_init(&rng, seed_of_test(argc, argv));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pages_hold_what_stats_job_knows),
        cmocka_unit_test(jobs_enter_a_tube_in_any_order),
        cmocka_unit_test(dead_letters_of_other_tubes_cost_no_steps),
        cmocka_unit_test(dead_letters_beyond_the_index_are_listed),
        cmocka_unit_test(few_old_jobs_keep_few_blocks),
        cmocka_unit_test(the_oldest_ready_job_need_not_be_the_next),
        cmocka_unit_test(a_delay_is_no_part_of_the_age),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
