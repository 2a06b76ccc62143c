/* A connection's watches have a limit, and the work that they cause is spread over entries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/base/cb_limits.h"
#include "node/jsm/queue/queue.h"
#include "support/jsm_script.h"

enum { WIDE = 4 * CB_WATCHES_PER_STEP, BATCH = 2000 };

static int setup(void **state)
{
    *state = jsm_script_create(false);
    return 0;
}

static int teardown(void **state)
{
    jsm_script_destroy(*state);
    return 0;
}

/* Lets c1 watch or ignore `n` tubes in one entry. Returns the last outcome. */
static enum jsm_outcome
change_watches(struct jsm_script *s, enum cb_op op, unsigned first, unsigned n)
{
    static struct jsm_item items[1 + BATCH];
    static char names[BATCH][16];
    struct jsm *m = jsm_script_machine(s);
    const uint64_t id = jsm_script_session(s, 1);
    const struct jsm_session *session = jsm_session_get(m, id);
    items[0] = (struct jsm_item){
        .kind = JSM_ITEM_ACK, .session = id, .number = jsm_session_last_result(session)};
    for (unsigned i = 0; i < n; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "t%u", first + i);
        items[1 + i] =
            (struct jsm_item){.kind = JSM_ITEM_REQUEST,
                              .session = id,
                              .number = jsm_session_last_request(session) + 1 + i,
                              .command = {.op = op, .conn = 1, .tube = cb_span_str(names[i])}};
    }
    jsm_apply(m, jsm_index(m) + 1, &(struct jsm_entry){.items = items, .n_items = 1 + n});
    struct jsm_result result;
    assert_true(jsm_session_result(session, jsm_session_last_result(session), &result));
    return result.outcome;
}

/* Returns the number of watches that c1 has when further ones are refused. */
static uint32_t watch_until_refused(struct jsm_script *s)
{
    for (unsigned n = 1; change_watches(s, CB_OP_WATCH, n, BATCH) == JSM_WATCHING; n += BATCH) {
        assert_true(n <= CB_STORE_VALUE_MAX / 8);
    }
    return jsm_read_watched_count(jsm_script_machine(s), jsm_script_session(s, 1), 1);
}

static void watch_many(struct jsm_script *s, const char *conn)
{
    for (unsigned i = 1; i < WIDE; i++) {
        char line[32];
        snprintf(line, sizeof(line), "%s> watch t%u", conn, i);
        jsm_script_run(s, line);
    }
}

static void a_watch_beyond_the_limit_is_refused(void **state)
{
    struct jsm_script *s = *state;
    jsm_script_run(s, "c1> use default");
    assert_int_equal(watch_until_refused(s), CB_WATCHES_MAX);
    assert_int_equal(jsm_read_tube_count(jsm_script_machine(s)), CB_WATCHES_MAX);
    assert_int_equal(change_watches(s, CB_OP_WATCH, CB_WATCHES_MAX, 1), JSM_OUT_OF_MEMORY);
    assert_int_equal(change_watches(s, CB_OP_WATCH, 7, 1), JSM_WATCHING); /* it has that one */
    assert_int_equal(change_watches(s, CB_OP_IGNORE, 7, 1), JSM_WATCHING);
    assert_int_equal(change_watches(s, CB_OP_WATCH, CB_WATCHES_MAX, 1), JSM_WATCHING);
}

static void an_older_log_is_refused_only_what_cannot_be_stored(void **state)
{
    enum { ID_BYTES = 9, SLACK = 100 };
    struct jsm_script *s = *state;
    jsm_script_run(s, "level 5; c1> use default");
    jsm_script_machine(s)->next_tube_id = UINT64_C(1) << 56; /* fewer watches fill the record */
    assert_in_range(watch_until_refused(s), CB_STORE_VALUE_MAX / ID_BYTES - SLACK,
                    CB_STORE_VALUE_MAX / ID_BYTES);
}

static void grants_to_wide_workers_use_up_the_steps(void **state)
{
    struct jsm_script *s = *state;
    watch_many(s, "c1");
    watch_many(s, "c2");
    watch_many(s, "c3");
    jsm_script_run(s, "c1> reserve; c2> reserve; c3> reserve\n"
                      "d1> put 0 5 60 a; d1> put 0 5 60 b; d1> put 0 5 60 c; steps 4; +5\n"
                      "c1< RESERVED 1 a; c2< -; due 0; tick; c2< RESERVED 2 b; c3< -\n"
                      "tick; c3< RESERVED 3 c");
}

static void a_put_without_steps_leaves_its_grant_to_the_next_entry(void **state)
{
    struct jsm_script *s = *state;
    watch_many(s, "c1");
    watch_many(s, "c2");
    jsm_script_run(s, "c1> reserve; c2> reserve; d1> use default; steps 4");
    const uint64_t id = jsm_script_session(s, 2);
    const uint64_t last = jsm_session_last_request(jsm_session_get(jsm_script_machine(s), id));
    const struct cb_command put = {.op = CB_OP_PUT, .conn = 1, .ttr = 60, .body = cb_span_str("a")};
    const struct jsm_item items[] = {
        {.kind = JSM_ITEM_REQUEST, .session = id, .number = last + 1, .command = put},
        {.kind = JSM_ITEM_REQUEST, .session = id, .number = last + 2, .command = put}};
    jsm_script_apply(s, items, 2);
    jsm_script_run(s, "c1< RESERVED 1 a; c2< -; due 0; tick; c2< RESERVED 2 a");
}

static size_t count_parked(struct jsm_script *s)
{
    size_t n = 0;
    CB_LIST_FOREACH(it, &jsm_session_get(jsm_script_machine(s), jsm_script_session(s, 1))->parked)
    {
        n++;
    }
    return n;
}

static void a_failover_moves_only_the_watches_that_are_in_the_way(void **state)
{
    struct jsm_script *s = *state;
    watch_many(s, "c1");
    jsm_script_run(s, "c1> reserve; d1> reserve; d2> reserve; resume; attached p2");
    assert_int_equal(count_parked(s), 0);
    jsm_script_run(s, "d3> put 0 0 60 a; d1< RESERVED 1 a");
    assert_int_equal(count_parked(s), 1);
    jsm_script_run(s, "attached p1; d3> put 0 0 60 b; c1< RESERVED 2 b; d2< -");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_watch_beyond_the_limit_is_refused),
        TEST(an_older_log_is_refused_only_what_cannot_be_stored),
        TEST(grants_to_wide_workers_use_up_the_steps),
        TEST(a_put_without_steps_leaves_its_grant_to_the_next_entry),
        TEST(a_failover_moves_only_the_watches_that_are_in_the_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
