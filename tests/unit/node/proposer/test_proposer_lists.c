/* Proves: a list of tubes that is larger than a message goes in parts, which are one moment's list
 * whatever happens between them; other answers go on meanwhile; a proxy that takes no parts is sent
 * what one message can hold; and two large bodies are never in one message. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

#define TUBES 1200

static struct desk d;
static struct desk_stream a, b;
static uint64_t last_request;

/* So that the list is about 200 bytes a tube. */
static void name_tube(char out[CB_TUBE_NAME_MAX + 1], unsigned i)
{
    (void)snprintf(out, CB_TUBE_NAME_MAX + 1, "%0*u", CB_TUBE_NAME_MAX, i);
}

static void ask(struct desk_stream *s, uint32_t op, unsigned tube)
{
    char name[CB_TUBE_NAME_MAX + 1];
    name_tube(name, tube);
    struct wire_request r = {.number = ++last_request,
                             .command.conn = 1,
                             .command.op = op,
                             .command.tube = cb_span_str(name)};
    struct wire_to_node m = {.requests = &r, .n_requests = 1};
    desk_send(&d, s, &m);
    desk_apply_all(&d);
}

/* In one message, for a test that is fast. */
static void make_tubes(void)
{
    static char names[TUBES][CB_TUBE_NAME_MAX + 1];
    static struct wire_request requests[TUBES];
    for (unsigned i = 0; i < TUBES; i++) {
        name_tube(names[i], i);
        requests[i] = (struct wire_request){.number = ++last_request,
                                            .command.conn = 1,
                                            .command.op = CB_OP_WATCH,
                                            .command.tube = cb_span_str(names[i])};
    }
    struct wire_to_node m = {.requests = requests, .n_requests = TUBES};
    desk_send(&d, &b, &m);
    desk_apply_all(&d);
}

static int setup(void **state)
{
    (void)state;
    desk_init(&d);
    desk_serve(&d, 3);
    desk_join(&d, &a, "p1");
    desk_join(&d, &b, "p2");
    desk_request(&d, &a, 1, NULL);
    desk_request(&d, &b, 1, NULL);
    desk_apply_all(&d);
    last_request = 1;
    make_tubes();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    desk_close(&a);
    desk_close(&b);
    desk_fini(&d);
    return 0;
}

static void ask_for_list(struct desk_stream *s, uint64_t read, bool takes_parts)
{
    struct wire_read r = {.read = read,
                          .conn = 1,
                          .kind = WIRE_READ_LIST_TUBES,
                          .after = 1,
                          .takes_parts = takes_parts};
    struct wire_to_node m = {.reads = &r, .n_reads = 1};
    desk_send(&d, s, &m);
    desk_apply_all(&d);
}

static void let_go(struct desk_stream *s)
{
    s->is_busy = false;
    proposer_stream_writable(s->st);
}

/* The proxy has had so many names, and wants the next part. */
static void ask_on(struct desk_stream *s, uint64_t read, uint32_t before)
{
    struct wire_read r = {.read = read,
                          .conn = 1,
                          .kind = WIRE_READ_LIST_TUBES,
                          .after = 1,
                          .takes_parts = true,
                          .before = before};
    struct wire_to_node m = {.reads = &r, .n_reads = 1};
    desk_send(&d, s, &m);
    let_go(s);
}

/* The next part; how many names came with it. */
static uint32_t check_part(const struct desk_stream *s, uint64_t read, uint32_t before, bool *more)
{
    const struct wire_to_proxy *m = desk_last(s);
    const struct wire_read_result *r = &m->reads[m->n_reads - 1];
    assert_int_equal(r->read, read);
    assert_int_equal(r->before, before);
    for (uint32_t i = 0; i < r->n_tubes; i++) {
        char name[CB_TUBE_NAME_MAX + 1];
        name_tube(name, before + i - 1);
        struct cb_span expected = before + i == 0 ? cb_span_str("default") : cb_span_str(name);
        assert_true(cb_span_eq(r->tubes[i], expected));
    }
    *more = r->more;
    return r->n_tubes;
}

static void one_moments_list(void **state)
{
    (void)state;
    bool more = true;
    uint32_t n = 0;
    unsigned parts = 0;
    a.is_slow = true;
    ask_for_list(&a, 7, true);
    while (more) {
        assert_true(cb_buf_len(&a.got[a.n_got - 1].bytes) < 2 * CB_STREAM_MESSAGE_SOFT);
        n += check_part(&a, 7, n, &more);
        parts++;
        ask(&b, CB_OP_IGNORE, parts); /* it is gone */
        ask(&b, CB_OP_WATCH, TUBES + parts);
        if (more) {
            ask_on(&a, 7, n);
        }
    }
    assert_int_equal(n, TUBES + 1);
    assert_true(parts > 3);
    /* The proxy asked on before the last part was there: that begins no list. */
    unsigned had = a.n_got;
    ask_on(&a, 7, n - 1);
    desk_apply_all(&d);
    for (unsigned i = had; i < a.n_got; i++) {
        assert_int_equal(a.got[i].m.n_reads, 0);
    }
}

static void others_are_answered_between(void **state)
{
    (void)state;
    bool more;
    a.is_slow = true;
    ask_for_list(&a, 7, true);
    ask_for_list(&a, 8, true);
    desk_read(&d, &a, 9, WIRE_READ_STATS, 1);
    desk_apply_all(&d);
    desk_request(&d, &a, 2, "x");
    desk_apply_all(&d);
    let_go(&a);
    let_go(&a);
    assert_int_equal(desk_count_results(&a), 1);
    for (uint32_t n = 1; desk_find_read(&a, 8) == NULL; n++) { /* one list after the other */
        ask_on(&a, 7, n);
    }
    assert_int_equal(check_part(&a, 8, 0, &more) > 0, true);
    /* A stream that ends in the middle holds up nobody. */
    proposer_stream_closed(a.st);
    a.st = NULL;
    ask_for_list(&b, 1, true);
    assert_non_null(desk_find_read(&b, 1));
}

static void nothing_is_sent_that_nobody_reads(void **state)
{
    (void)state;
    ask_for_list(&a, 7, true);
    unsigned had = a.n_got;
    desk_advance(&d, CB_NS_PER_S);
    proposer_turn(d.p);
    assert_int_equal(a.n_got, had);
    ask_for_list(&a, 8, true);
    assert_null(desk_find_read(&a, 8));
    /* Its client has gone: the next one is not held up for ever. */
    desk_advance(&d, 6 * CB_NS_PER_S);
    desk_ack(&d, &a, 0);
    assert_non_null(desk_find_read(&a, 8));
    assert_true(desk_last(&a)->n_reads > 0);
}

static void whole_for_who_takes_no_parts(void **state)
{
    (void)state;
    ask_for_list(&a, 7, false);
    const struct wire_read_result *r = desk_find_read(&a, 7);
    assert_int_equal(r->n_tubes, TUBES + 1);
    assert_false(r->more);
}

static void one_large_body_in_a_message(void **state)
{
    (void)state;
    static char body[CB_BATCH_SIZE_LARGE];
    memset(body, 'x', sizeof body - 1);
    desk_request(&d, &a, 2, body);
    desk_apply_all(&d);
    a.is_slow = true;
    desk_request(&d, &a, 3, "x"); /* its answer is on its way when the others get ready */
    desk_apply_all(&d);
    struct wire_request reserve = {.number = 4, .command.conn = 1, .command.op = CB_OP_RESERVE};
    struct wire_read peek = {.read = 7, .conn = 1, .kind = WIRE_READ_PEEK, .id = 1, .after = 3};
    struct wire_to_node m = {.requests = &reserve, .n_requests = 1, .reads = &peek, .n_reads = 1};
    desk_send(&d, &a, &m);
    desk_apply_all(&d);
    unsigned had = a.n_got;
    for (int i = 0; i < 3; i++) {
        let_go(&a);
    }
    unsigned bodies = 0;
    for (unsigned i = had; i < a.n_got; i++) {
        const struct wire_to_proxy *got = &a.got[i].m;
        unsigned here = 0;
        for (uint32_t k = 0; k < got->n_results; k++) {
            here += got->results[k].body.len == sizeof body - 1;
        }
        for (uint32_t k = 0; k < got->n_reads; k++) {
            here += got->reads[k].body.len == sizeof body - 1;
        }
        assert_true(here <= 1);
        bodies += here;
    }
    assert_int_equal(bodies, 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(one_moments_list),
        TEST(others_are_answered_between),
        TEST(nothing_is_sent_that_nobody_reads),
        TEST(whole_for_who_takes_no_parts),
        TEST(one_large_body_in_a_message),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
