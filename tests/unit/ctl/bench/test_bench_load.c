/* Proves what connections say and when, with a clock of the test's own: who waits for whom, from
 * when latency counts, and when a run is over. */
#include "ctl/bench/bench_load.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/base/cb_rng.h"

#define MS UINT64_C(1000000)
#define PUT "put 1000 0 600 1\r\nx\r\n"

static struct fixture {
    struct bench_plan plan;
    struct bench_speech speech;
    struct bench_figures figures;
    struct bench_load load;
    struct bench_client c;
} f;

/* A client of that kind, which is prepared and has begun at 1 ms. */
static void start(struct bench_group group, uint64_t rate, uint64_t turns)
{
    f.plan = (struct bench_plan){
        .groups = {group}, .tube = "t", .tubes = 1, .body_len = 1, .rate = rate, .turns = turns};
    bench_beanstalk_init(&f.speech, &f.plan);
    bench_figures_init(&f.figures, BENCH_PUT);
    bench_load_init(&f.load, &f.speech, &f.figures);
    bench_client_init(&f.c, &f.load, &f.plan.groups[0], 0, 0);
    cb_buf_clear(&f.c.out);
    while (f.load.unprepared > 0) {
        assert_true(bench_client_take(&f.c, cb_span_str("USING t\r\n"), 0));
    }
    bench_figures_open(&f.figures, MS, MS);
    bench_load_begin(&f.load, MS);
    bench_client_go(&f.c, MS);
}

static int end(void **state)
{
    (void)state;
    bench_client_fini(&f.c);
    bench_figures_fini(&f.figures);
    bench_speech_fini(&f.speech);
    return 0;
}

/* What the client has said since the last time. */
static void assert_said(const char *wanted)
{
    assert_int_equal(cb_buf_len(&f.c.out), strlen(wanted));
    assert_true(cb_span_eq(cb_buf_span(&f.c.out), cb_span_str(wanted)));
    cb_buf_clear(&f.c.out);
}

static void answer(const char *text, uint64_t now_ns)
{
    assert_true(bench_client_take(&f.c, cb_span_str(text), now_ns));
}

static void a_closed_loop_goes_on_with_the_answer(void **state)
{
    (void)state;
    start((struct bench_group){BENCH_PRODUCER, 1, 2, true}, 0, 3);
    assert_said(PUT PUT);
    answer("INSERTED 1\r\nINSER", 3 * MS);
    assert_said(PUT);
    answer("TED 2\r\n", 5 * MS);
    assert_said("");
    assert_false(bench_load_is_done(&f.load));
    answer("OUT_OF_MEMORY\r\n", 9 * MS);
    assert_true(bench_load_is_done(&f.load));
    assert_int_equal(f.figures.hists[BENCH_PUT].count, 2);
    assert_int_equal(f.figures.hists[BENCH_PUT].max_ns, 4 * MS);
    assert_string_equal(f.figures.errors[0].what, "put OUT_OF_MEMORY");
}

static void a_full_backlog_stops_the_producer_until_a_delete(void **state)
{
    (void)state;
    start((struct bench_group){BENCH_PRODUCER, 1, 2, true}, 0, 0);
    f.plan.backlog = 3;
    answer("INSERTED 1\r\nINSERTED 2\r\n", 2 * MS);
    assert_said(PUT PUT PUT);
    assert_null(bench_load_wake(&f.load, 3 * MS));
    f.load.deletes++;
    assert_ptr_equal(bench_load_wake(&f.load, 4 * MS), &f.c);
    assert_said(PUT);
}

static void a_consumer_deletes_what_it_got(void **state)
{
    (void)state;
    start((struct bench_group){BENCH_CONSUMER, 1, 1, true}, 0, 0);
    assert_said("reserve\r\n");
    assert_int_equal(f.load.owed, 0); /* it may wait for ever */
    answer("RESERVED 7 1\r\nx\r\n", 2 * MS);
    assert_said("delete 7\r\n");
    f.load.is_over = true; /* the delete is owed all the same */
    assert_int_equal(f.load.owed, 1);
    answer("DELETED\r\n", 3 * MS);
    assert_int_equal(f.load.owed, 0);
    assert_said("");
}

static void with_a_pipeline_the_next_reserve_goes_along(void **state)
{
    (void)state;
    start((struct bench_group){BENCH_CONSUMER, 1, 5, true}, 0, 0);
    assert_said("reserve\r\n");
    answer("RESERVED 7 1\r\nx\r\n", 2 * MS);
    assert_said("delete 7\r\nreserve\r\n");
    answer("DELETED\r\n", 3 * MS);
    assert_said("");
}

static void a_batch_is_deleted_after_its_last_reserve(void **state)
{
    (void)state;
    start((struct bench_group){BENCH_CONSUMER, 1, 1, false}, 0, 0);
    f.plan.batch = 2;
    bench_client_go(&f.c, MS);
    assert_said("reserve\r\nreserve\r\n");
    answer("RESERVED 7 1\r\nx\r\n", 2 * MS);
    assert_said("");
    answer("RESERVED 8 1\r\nx\r\n", 2 * MS);
    assert_said("delete 7\r\ndelete 8\r\nreserve\r\nreserve\r\n");
    answer("DELETED\r\nDELETED\r\n", 3 * MS);
    assert_said("");
    assert_int_equal(f.load.deletes, 2);
    assert_int_equal(f.load.owed, 0);
}

static void one_client_does_it_all(void **state)
{
    (void)state;
    start((struct bench_group){BENCH_ALTERNATOR, 1, 1, true}, 0, 1);
    assert_said(PUT);
    answer("INSERTED 4\r\n", 2 * MS);
    assert_said("reserve\r\n");
    answer("RESERVED 4 1\r\nx\r\n", 3 * MS);
    assert_said("delete 4\r\n");
    answer("DELETED\r\n", 4 * MS);
    assert_said("");
    assert_true(bench_load_is_done(&f.load));
}

/* A server that answers nothing for 100 ms owes that to each put that was due meanwhile. */
static void latency_counts_from_when_it_was_due(void **state)
{
    (void)state;
    start((struct bench_group){BENCH_PRODUCER, 1, 1, true}, 100, 0);
    assert_said(PUT);
    assert_int_equal(bench_load_next_ns(&f.load), UINT64_MAX); /* nobody is free */
    for (unsigned i = 0; i < 10; i++) {
        answer("INSERTED 1\r\n", 101 * MS);
        assert_said(PUT);
    }
    answer("INSERTED 1\r\n", 101 * MS);
    assert_said("");
    assert_int_equal(f.figures.hists[BENCH_PUT].count, 11);
    assert_int_equal(f.figures.hists[BENCH_PUT].max_ns, 100 * MS);
    uint64_t middle = bench_hist_quantile_ns(&f.figures.hists[BENCH_PUT], 5000);
    assert_in_range(middle, 49 * MS, 51 * MS);

    assert_int_equal(bench_load_next_ns(&f.load), 111 * MS);
    assert_null(bench_load_wake(&f.load, 110 * MS));
    assert_ptr_equal(bench_load_wake(&f.load, 111 * MS), &f.c);
    assert_said(PUT);
    assert_null(bench_load_wake(&f.load, 200 * MS));
}

static void cleaners_end_when_nothing_is_there(void **state)
{
    (void)state;
    start((struct bench_group){BENCH_CLEANER, 1, 2, true}, 0, 0);
    assert_said("reserve-with-timeout 0\r\nreserve-with-timeout 0\r\n");
    answer("RESERVED 7 1\r\nx\r\nTIMED_OUT\r\n", 2 * MS);
    assert_said("delete 7\r\n");
    assert_false(bench_load_is_done(&f.load));
    answer("DELETED\r\n", 3 * MS);
    assert_true(bench_load_is_done(&f.load));
    assert_int_equal(f.figures.n_errors, 0);
}

static void a_lost_connection_owes_nothing(void **state)
{
    (void)state;
    start((struct bench_group){BENCH_PRODUCER, 1, 2, true}, 0, 2);
    bench_client_lose(&f.c);
    assert_int_equal(f.load.owed, 0);
    assert_true(bench_load_is_done(&f.load));
    assert_false(bench_client_take(&f.c, cb_span_str("INSERTED 1\r\n"), MS));
}

/* Whatever comes, in whatever pieces: it is an answer, an error, or the end of that connection. */
static void any_bytes(void **state)
{
    (void)state;
    static const char *const pieces[] = {
        "INSERTED 1\r\n",
        "RESERVED 1 1\r\nx\r\n",
        "DELETED\r\n",
        "\r\n",
        "\n",
        "RESERVED 1 4294967296\r\n",
        "RESERVED ",
        "OK 99999999999999999999\r\n",
        "TIMED_OUT\r\n",
        "\0\xff",
        "RESERVED  \r\n",
        "17 3\r\nabc\r\n",
    };
    struct cb_rng rng;
    cb_rng_init(&rng, 11);
    for (unsigned run = 0; run < 300; run++) {
        static const enum bench_role roles[] = {BENCH_PRODUCER, BENCH_CONSUMER, BENCH_ALTERNATOR};
        start((struct bench_group){roles[run % 3], 1, 1 + run % 2, true}, 0, 0);
        bool is_good = true;
        for (unsigned i = 0; i < 50 && is_good; i++) {
            const char *piece = pieces[cb_rng_below(&rng, sizeof(pieces) / sizeof(pieces[0]))];
            size_t len = piece[0] == '\0' ? 2 : strlen(piece);
            len = cb_rng_chance(&rng, 1, 8) ? cb_rng_below(&rng, len + 1) : len;
            is_good = bench_client_take(&f.c, cb_span(piece, len), MS + i);
        }
        bench_client_lose(&f.c);
        assert_int_equal(f.load.owed, 0);
        assert_int_equal(f.load.turns, 0);
        (void)end(NULL);
    }
    start((struct bench_group){BENCH_PRODUCER, 1, 1, true}, 0, 0); /* for the teardown */
}

#define TEST(name) cmocka_unit_test_teardown(name, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_closed_loop_goes_on_with_the_answer),
        TEST(a_full_backlog_stops_the_producer_until_a_delete),
        TEST(a_consumer_deletes_what_it_got),
        TEST(with_a_pipeline_the_next_reserve_goes_along),
        TEST(a_batch_is_deleted_after_its_last_reserve),
        TEST(one_client_does_it_all),
        TEST(latency_counts_from_when_it_was_due),
        TEST(cleaners_end_when_nothing_is_there),
        TEST(a_lost_connection_owes_nothing),
        TEST(any_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
