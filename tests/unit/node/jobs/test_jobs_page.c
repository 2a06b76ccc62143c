/* Proves that pages miss no tube while others end, that they wait for bodies on the disk, what
 * they show of namespaces, that a search skips only bodies that cannot match, and that a query out
 * of range is refused. */
#include "unit/node/jsm/policy_rig.h"

#include <stdio.h>

#include "common/base/cb_caps.h"
#include "ctl/jobs/ctl_filter.h"
#include "ctl/jobs/ctl_tubes.h"
#include "node/jobs/jobs_namespaces.h"
#include "node/jobs/jobs_page.h"
#include "node/jobs/jobs_words.h"
#include "node/jsm/jsm_schedule.h"
#include "node/jsm/jsm_seed.h"
#include "support/jsm_store.h"

#define LONG "0123456789012345678901234567890123456789012345678901234567890123456789"

static uint64_t add_page(struct ctl_tubes *tubes, struct jsm_script *s, uint64_t from)
{
    const struct proposer_reading now = {.machine = jsm_script_machine(s)};
    struct wire_tube_page *page = ctl_tubes_add_page(tubes);
    struct cb_buf bytes = CB_BUF_NULL;
    jobs_page_of_tubes(&now, CB_SPAN_NULL, &(struct wire_tube_query){.from = from}, &bytes);
    assert_int_equal(wire_tube_page_decode(page, cb_buf_span(&bytes)), WIRE_OK);
    cb_buf_fini(&bytes);
    return page->next;
}

static void a_tube_that_ends_between_pages_hides_no_other(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct ctl_tubes tubes = {0};
    const unsigned n = WIRE_PAGE_ROWS_MAX + 10;
    for (unsigned i = 1; i < n; i++) {
        char line[32];
        (void)snprintf(line, sizeof(line), "c1> watch t%u", i);
        jsm_script_run(s, line);
    }
    uint64_t next = add_page(&tubes, s, 0);
    jsm_script_run(s, "c1> ignore t3");
    assert_int_equal(add_page(&tubes, s, next), 0);
    ctl_tubes_join_pages(&tubes);
    assert_int_equal(tubes.n, n - 1);
    assert_null(ctl_tubes_find(&tubes, cb_span_str("t3")));
    ctl_tubes_fini(&tubes);
    jsm_script_destroy(s);
}

/* Returns the sum of the runs, and 100 for each row. */
static uint64_t rows_and_runs(struct jsm_script *s, struct wire_tube_query query)
{
    const struct proposer_reading now = {.machine = jsm_script_machine(s)};
    struct wire_tube_page page = {0};
    struct cb_buf bytes = CB_BUF_NULL;
    jobs_page_of_tubes(&now, CB_SPAN_NULL, &query, &bytes);
    assert_int_equal(wire_tube_page_decode(&page, cb_buf_span(&bytes)), WIRE_OK);
    uint64_t sum = 0;
    for (uint32_t i = 0; i < page.n_tubes; i++) {
        sum += 100 + page.tubes[i].activity.runs;
    }
    wire_tube_page_fini(&page);
    cb_buf_fini(&bytes);
    return sum;
}

static void a_tube_stays_listed_while_its_runs_are_recent(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    const struct wire_tube_query all = {.with_recent = true};
    jsm_script_run(s, "c1> use a; c1> put 0 0 60 x; c1> reserve-job 1; c1> delete 1");
    assert_int_equal(rows_and_runs(s, all), 201);
    jsm_script_run(s, "c1> use default; +599; tube a -");
    assert_int_equal(rows_and_runs(s, all), 201);
    assert_int_equal(rows_and_runs(s, (struct wire_tube_query){0}), 100);
    assert_int_equal(rows_and_runs(s, (struct wire_tube_query){.tube = "a", .with_recent = true}),
                     101);
    assert_int_equal(rows_and_runs(s, (struct wire_tube_query){.tube = "b", .with_recent = true}),
                     0);
    jsm_script_run(s, "+1");
    assert_int_equal(rows_and_runs(s, all), 100);
    jsm_script_destroy(s);
}

static void a_tube_has_the_bytes_of_its_jobs_in_all_states(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct ctl_tubes tubes = {0};
    jsm_script_run(s, "c1> put 0 0 60 x; c1> use a; c1> put 0 0 60 22; c1> put 0 9 60 4444\n"
                      "c1> put 0 0 60 88888888; c1> reserve-job 4; c1> put 0 0 60 x; c1> delete 5");
    assert_int_equal(add_page(&tubes, s, 0), 0);
    ctl_tubes_join_pages(&tubes);
    assert_int_equal(ctl_tubes_find(&tubes, cb_span_str("a"))->bytes, 14);
    assert_int_equal(ctl_tubes_find(&tubes, cb_span_str("default"))->bytes, 1);
    ctl_tubes_fini(&tubes);
    jsm_script_destroy(s);
}

/* ---- namespaces ---- */

/* Returns the number of jobs that the namespace shop sees, and checks that each appears as it was
 * when it left shop/a. */
static uint32_t letters_of_shop(struct jsm_script *s, struct wire_job_query q)
{
    const struct proposer_reading now = {.machine = jsm_script_machine(s)};
    struct jobs_page page = {.ns = cb_span_str("shop")};
    assert_true(jobs_page_fill(&page, &now, &q));
    uint32_t n = page.rows.n_jobs;
    for (const struct wire_job_row *job = page.rows.jobs; n > 0 && job < page.rows.jobs + n;
         job++) {
        assert_true(cb_span_eq(job->tube, cb_span_str("a")));
        assert_int_equal(job->state, CB_STATE_READY);
        assert_int_equal(job->cause, CB_FAILURE_RELEASE);
    }
    jobs_page_fini(&page);
    return n;
}

/* Checks the "ID:TUBE " of each job, from pages of one job. */
static void
expect_jobs(struct jsm_script *s, const char *ns, struct wire_job_query q, const char *wanted)
{
    const struct proposer_reading now = {.machine = jsm_script_machine(s)};
    struct jobs_page page = {.ns = cb_span_str(ns)};
    struct cb_buf got = CB_BUF_NULL;
    q.all_tubes = true;
    q.limit = 1;
    do {
        assert_true(jobs_page_fill(&page, &now, &q));
        for (uint32_t i = 0; i < page.rows.n_jobs; i++) {
            const struct wire_job_row *job = &page.rows.jobs[i];
            cb_buf_printf(&got, "%u:%.*s ", (unsigned)job->id, (int)job->tube.len,
                          (const char *)job->tube.ptr);
        }
        q.from = page.rows.next;
        jobs_page_fini(&page);
    } while (q.from != 0);
    cb_buf_append(&got, "", 1);
    assert_string_equal((const char *)got.base, wanted);
    cb_buf_fini(&got);
}

static void jobs_are_listed_across_tubes(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    const struct wire_job_query oldest = {0}, newest = {.order = WIRE_ORDER_NEWEST};
    expect_jobs(s, "", newest, "");
    jsm_script_run(s, "c1> use shop/b; c1> put 0 0 60 x; c1> put 0 0 60 x; c1> use shopping\n"
                      "c1> put 0 9 60 x; c1> use shop/a; c1> put 0 9 60 x; c1> delete 2");
    expect_jobs(s, "", oldest, "1:shop/b 3:shopping 4:shop/a ");
    expect_jobs(s, "", newest, "4:shop/a 3:shopping 1:shop/b ");
    expect_jobs(s, "shop", oldest, "1:b 4:a ");
    expect_jobs(s, "shop", (struct wire_job_query){.state = CB_STATE_DELAYED}, "4:a ");
    expect_jobs(s, "", (struct wire_job_query){.group = "g", .group_len = 1}, "");
    jsm_script_destroy(s);
}

/* Checks that the tube has one row, and that a namespace gets no row of a dead-letter tube. */
static void expect_letters(
    struct jsm_script *s, const char *ns, const char *tube, uint64_t elsewhere, uint64_t outside)
{
    const struct proposer_reading now = {.machine = jsm_script_machine(s)};
    const struct wire_tube_query query = {.with_recent = true, .with_origins = true};
    struct wire_tube_page page = {0};
    struct cb_buf bytes = CB_BUF_NULL;
    unsigned rows = 0;
    jobs_page_of_tubes(&now, cb_span_str(ns), &query, &bytes);
    assert_int_equal(memmem(bytes.base, cb_buf_len(&bytes), "dead", 4) != NULL, ns[0] == '\0');
    assert_int_equal(wire_tube_page_decode(&page, cb_buf_span(&bytes)), WIRE_OK);
    for (uint32_t i = 0; i < page.n_tubes; i++) {
        if (cb_span_eq(page.tubes[i].name, cb_span_str(tube))) {
            assert_int_equal(page.tubes[i].failed_elsewhere, elsewhere);
            assert_int_equal(page.tubes[i].failed_outside, outside);
            rows++;
        }
    }
    assert_int_equal(rows, 1);
    wire_tube_page_fini(&page);
    cb_buf_fini(&bytes);
}

static void a_team_sees_its_dead_letters_in_their_origin(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    const uint32_t failed = CB_CONDITION_FAILED;
    jsm_script_run(s, "c1> namespace shop");
    set_two(s, POLICY_OF("blog/*", KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("dead")),
            POLICY_OF("shop/*", KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("dead")));
    jsm_script_run(s, "c3> use shop/a; c3> put 0 0 60 x; c3> reserve-job 1; c3> release 1 0 0\n"
                      "c3> put 0 0 60 x; c3> reserve-job 2; c3> release 2 0 0\n"
                      "c3> reserve-job 2; c3> bury 2 0\n"
                      "c3> use blog/a; c3> put 0 0 60 x; c3> reserve-job 3; c3> release 3 0 0");
    set(s, POLICY_OF("shop/a", KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("blog/dead")));
    jsm_script_run(s, "c3> use shop/a; c3> put 0 0 60 x; c3> reserve-job 4; c3> release 4 0 0\n"
                      "tube dead ready=2 buried=1; tube blog/dead ready=1");
    for (uint64_t id = 1; id <= 4; id++) {
        assert_int_equal(letters_of_shop(s, (struct wire_job_query){.id = id}), id <= 2);
    }
    assert_int_equal(letters_of_shop(s, (struct wire_job_query){.tube = "shop/a"}), 0);
    struct wire_job_query queries[] = {{.condition = failed},
                                       {.tube = "shop/a", .condition = failed}};
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(letters_of_shop(s, queries[i]), 2);
        queries[i].state = CB_STATE_READY;
        assert_int_equal(letters_of_shop(s, queries[i]), 2);
        queries[i].state = CB_STATE_BURIED;
        assert_int_equal(letters_of_shop(s, queries[i]), 0);
    }
    /* The origin exists, has only recent runs, and has only dead letters. */
    const char *const steps[] = {"+1", "c3> use default; tube shop/a -", "+700"};
    for (size_t i = 0; i < 3; i++) {
        jsm_script_run(s, steps[i]);
        expect_letters(s, "shop", "a", 2, 2);
        expect_letters(s, "", "shop/a", 3, 0);
    }
    const struct wire_tube_query one = {.tube = "shop/a", .with_origins = true};
    assert_int_equal(rows_and_runs(s, one), 100);
    jsm_script_run(s, "c3> reserve-job 1; c3> delete 4");
    expect_letters(s, "", "shop/a", 1, 0);
    jsm_script_destroy(s);
}

static bool is_shop_used(struct jsm_script *s, const char *only)
{
    struct wire_namespace_page page = {0};
    struct cb_buf bytes = CB_BUF_NULL;
    bool is_listed = false, is_used = false;
    jobs_page_of_namespaces(jsm_script_machine(s), cb_span_str(only), &bytes);
    assert_int_equal(wire_namespace_page_decode(&page, cb_buf_span(&bytes)), WIRE_OK);
    for (uint32_t i = 0; i < page.n_namespaces; i++) {
        if (cb_span_eq(page.namespaces[i].name, cb_span_str("shop"))) {
            is_listed = true;
            is_used = !page.namespaces[i].idle;
        }
    }
    assert_true(is_listed);
    wire_namespace_page_fini(&page);
    cb_buf_fini(&bytes);
    return is_used;
}

static void a_namespace_without_jobs_clients_or_settings_is_idle(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct cb_caps caps = {.ns = cb_span_str("shop"), .jobs = 5};
    jsm_script_run(s, "c1> namespace shop; c1> use shop/default; c1> watch shop/default");
    assert_true(is_shop_used(s, ""));
    jsm_script_run(s, "c1> put 0 0 60 x; c1> close");
    assert_true(is_shop_used(s, ""));
    jsm_script_run(s, "c2> delete 1");
    assert_false(is_shop_used(s, ""));
    assert_false(is_shop_used(s, "shop"));

    set(s, POLICY_OF("shop/a", KEY(MAX_ATTEMPTS) = N(1)));
    assert_true(is_shop_used(s, ""));
    set(s, POLICY_OF("*", KEY(MAX_ATTEMPTS) = N(1)));
    assert_false(is_shop_used(s, ""));
    (void)operate(s, cb_caps_command(&caps, CB_CAPS_JOBS));
    assert_true(is_shop_used(s, ""));
    caps.jobs = 0;
    (void)operate(s, cb_caps_command(&caps, CB_CAPS_JOBS));
    assert_false(is_shop_used(s, ""));
    jsm_script_destroy(s);
}

/* ---- bodies, schedules and queries ---- */

static enum proposer_body
from_disk(void *has_come, const struct proposer_body_ask *ask, struct cb_span *out)
{
    *out = cb_span_str(LONG);
    return ask->job == 1       ? PROPOSER_BODY_GONE
           : *(bool *)has_come ? PROPOSER_BODY_HERE
                               : PROPOSER_BODY_COMES;
}

static void a_page_waits_for_bodies_without_the_machine(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct jsm_store store = {0};
    jsm_script_run(s, "c1> put 1 0 60 " LONG);
    jsm_script_run(s, "c1> put 1 9 60 " LONG);
    jsm_script_run(s, "+2; c1> put 1 0 60 young");
    jsm_store_drain(&store, jsm_script_machine(s));
    struct jsm *m = jsm_store_load_keeping(&store, 1);
    const struct proposer_reading now = {.machine = m, .elapsed_ns = CB_NS_PER_S};
    const struct wire_job_query q = {.tube = "default", .body_bytes = 4, .min_age_ms = 3000};
    struct jobs_page page = {0};
    assert_true(jobs_page_fill(&page, &now, &q));
    jsm_destroy(m);
    assert_false(jobs_page_fetch(&page, from_disk, &(bool){false}));
    assert_true(jobs_page_fetch(&page, from_disk, &(bool){true}));
    assert_int_equal(page.rows.n_jobs, 2);
    assert_int_equal(page.rows.jobs[0].body.len, 0);
    assert_true(cb_span_eq(page.rows.jobs[1].body, cb_span_str("0123")));
    assert_int_equal(page.rows.jobs[1].left_ms, 6000);
    jobs_page_fini(&page);
    jsm_store_fini(&store);
    jsm_script_destroy(s);
}

static void a_search_skips_only_bodies_that_cannot_match(void **state)
{
    (void)state;
    enum { MATCHES, IS_SENT, IS_SKIPPED };
    static const struct {
        const char *body, *where, *grep;
        int expected;
    } cases[] = {
        {"{\"a\":\"M\\u00fcller\"}", "a=Müller", NULL, MATCHES},
        {"{\"a\":\"M\\u00fcller\"}", NULL, "Müller", MATCHES},
        {"{\"a\":\"M\\u00fcller\"}", "a=Möhre", NULL, IS_SKIPPED},
        {"{\"a\":\"x\\/y\"}", "a=x/y", NULL, MATCHES},
        {"{\"a\":\"x\\/y\"}", NULL, "x\\/y", MATCHES},
        {"{\"a\":\"ann\\u0040b\\u002Dc\"}", "a=ann@b-c", NULL, MATCHES},
        {"{\"a\":\"\\u0037\"}", "a=7", NULL, MATCHES},
        {"{\"a\":\"\\u0000\\u0022\\n\"}", "a=77", NULL, IS_SKIPPED},
        {"{\"a\":1.5e+3}", "a=1.5e+3", NULL, MATCHES},
        {"{\"a\":7.0}", "a=7", NULL, IS_SENT},
        {"{\"a\":[1,\"\"]}", "a.1=", NULL, MATCHES},
        {"{\"a\":\"" LONG LONG "\"}", "a=" LONG LONG, LONG "." LONG "." LONG "." LONG, IS_SENT},
        {"{\"a\":\"" LONG LONG "\"}", "a=" LONG LONG, LONG, MATCHES},
        {"{\"tenant\":7}", NULL, "\"tenant\":8", IS_SKIPPED},
        {"a b c d e", NULL, "a b c d f", IS_SENT},
        {"\\u004", NULL, "A", IS_SKIPPED},
        {"", NULL, "a", IS_SKIPPED},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct ctl_filter f = {.grep = {cases[i].grep}};
        struct wire_job_query q = {0};
        const struct cb_span body = cb_span_str(cases[i].body);
        assert_true(cases[i].where == NULL || ctl_filter_add_field(&f, cases[i].where) == NULL);
        ctl_filter_set_words(&f, true, &q);
        assert_int_equal(ctl_filter_matches(&f, body, body.len, CB_SPAN_NULL),
                         cases[i].expected == MATCHES);
        assert_int_equal(jobs_words_may_match(q.words, body), cases[i].expected != IS_SKIPPED);
    }
}

static enum proposer_body
has_word_if_even(void *data, const struct proposer_body_ask *ask, struct cb_span *out)
{
    (void)data;
    *out = cb_span_str(ask->job % 2 == 0 ? LONG "yes" : LONG "not");
    return PROPOSER_BODY_HERE;
}

static void a_search_is_limited_and_covers_evicted_bodies(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct jsm_store store = {0};
    struct cb_buf put = CB_BUF_NULL;
    const unsigned size = 200, per_page = JOBS_PAGE_SEARCH_BYTES / size + 1;
    for (unsigned i = 0; i < 2; i++) {
        jsm_script_run(s, "c1> put 1 0 60 " LONG "not; c1> put 1 0 60 " LONG "yes");
    }
    jsm_store_drain(&store, jsm_script_machine(s));
    struct jsm *evicted = jsm_store_load_keeping(&store, 1);
    const struct jsm *const machines[] = {evicted, jsm_script_machine(s)};
    struct wire_job_query q = {.tube = "default", .body_bytes = 4, .words = "012 yes"};
    struct jobs_page page = {0};
    for (size_t i = 0; i < 2; i++) {
        assert_true(jobs_page_fill(&page, &(struct proposer_reading){.machine = machines[i]}, &q));
        assert_int_equal(page.n_missing > 0, machines[i] == evicted);
        assert_true(jobs_page_fetch(&page, has_word_if_even, NULL));
        assert_int_equal(page.rows.n_jobs, 2);
        assert_true(page.rows.jobs[0].id == 2 && page.rows.jobs[1].id == 4);
        jobs_page_fini(&page);
    }
    cb_buf_printf(&put, "c1> put 1 0 60 %0*d%c", (int)size, 1, '\0');
    for (unsigned i = 0; i <= per_page; i++) {
        jsm_script_run(s, (const char *)put.base);
    }
    q.from = 5;
    assert_true(jobs_page_fill(&page, &(struct proposer_reading){.machine = machines[1]}, &q));
    assert_int_equal(page.rows.n_jobs, 0);
    assert_int_equal(page.rows.next, q.from + per_page);
    jobs_page_fini(&page);
    cb_buf_fini(&put);
    jsm_destroy(evicted);
    jsm_store_fini(&store);
    jsm_script_destroy(s);
}

/* Checks a page of one schedule. */
static void expect_schedule(const struct jsm *m,
                            const char *ns,
                            struct wire_schedule_query query,
                            const char *name,
                            const char *next)
{
    struct wire_schedule_page page = {0};
    struct cb_buf bytes = CB_BUF_NULL;
    struct cb_schedule first;
    query.limit = 1;
    jobs_page_of_schedules(m, cb_span_str(ns), &query, &bytes);
    assert_int_equal(wire_schedule_page_decode(&page, cb_buf_span(&bytes)), WIRE_OK);
    assert_true(cb_schedule_take(&page.schedules, &first).len > 0);
    assert_true(cb_span_eq(first.name, cb_span_str(name)));
    assert_string_equal(page.next, next);
    wire_schedule_page_fini(&page);
    cb_buf_fini(&bytes);
}

static void a_page_of_schedules_begins_at_the_name_that_its_reader_sees(void **state)
{
    (void)state;
    static const char *const tubes[][2] = {{"a", "t"}, {"m", "shop/t"}, {"shop/b", "shop/t"}};
    struct jsm *m = jsm_seed_create(1, 1, 1);
    struct cb_buf list = CB_BUF_NULL;
    for (size_t i = 0; i < sizeof(tubes) / sizeof(tubes[0]); i++) {
        cb_schedule_put(&list, &(struct cb_schedule){.name = cb_span_str(tubes[i][0]),
                                                     .tube = cb_span_str(tubes[i][1]),
                                                     .every_s = 60,
                                                     .ttr = 60});
    }
    assert_true(jsm_schedules_seed(m, cb_buf_span(&list), "test"));
    expect_schedule(m, "", (struct wire_schedule_query){0}, "a", "m");
    expect_schedule(m, "", (struct wire_schedule_query){.from = "b"}, "m", "shop/b");
    expect_schedule(m, "shop", (struct wire_schedule_query){0}, "b", "m");
    expect_schedule(m, "shop", (struct wire_schedule_query){.from = "m"}, "m", "");
    cb_buf_fini(&list);
    jsm_destroy(m);
}

static void queries_out_of_range_are_refused(void **state)
{
    (void)state;
    static const struct wire_job_query bad[] = {
        {.tube = ""},
        {.all_tubes = true, .order = WIRE_ORDER_PRIORITY},
        {.tube = "a b"},
        {.tube = "a", .state = CB_STATE_BURIED + 1},
        {.tube = "a", .order = WIRE_ORDER_PRIORITY + 1},
        {.tube = "a", .limit = WIRE_PAGE_ROWS_MAX + 1},
    };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct cb_buf bytes = CB_BUF_NULL;
        struct wire_job_query q;
        wire_job_query_encode(&bad[i], &bytes);
        assert_int_not_equal(wire_job_query_decode(&q, cb_buf_span(&bytes)), WIRE_OK);
        cb_buf_fini(&bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tube_that_ends_between_pages_hides_no_other),
        cmocka_unit_test(a_tube_stays_listed_while_its_runs_are_recent),
        cmocka_unit_test(a_tube_has_the_bytes_of_its_jobs_in_all_states),
        cmocka_unit_test(a_team_sees_its_dead_letters_in_their_origin),
        cmocka_unit_test(jobs_are_listed_across_tubes),
        cmocka_unit_test(a_namespace_without_jobs_clients_or_settings_is_idle),
        cmocka_unit_test(a_page_waits_for_bodies_without_the_machine),
        cmocka_unit_test(a_search_skips_only_bodies_that_cannot_match),
        cmocka_unit_test(a_search_is_limited_and_covers_evicted_bodies),
        cmocka_unit_test(a_page_of_schedules_begins_at_the_name_that_its_reader_sees),
        cmocka_unit_test(queries_out_of_range_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
