/* Proves that stats count connections that no request has told of, by the word of their proxies,
 * and each connection once while it becomes known. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

static struct desk d;
static struct desk_stream a, b;

static int setup(void **state)
{
    (void)state;
    desk_init(&d);
    d.can_confirm = true; /* and there are no others */
    desk_serve(&d, 3);
    desk_join(&d, &a, "p1");
    desk_join(&d, &b, "p2");
    assert_int_equal(desk_last(&a)->has_attached ? desk_last(&a)->attached.revision : 1,
                     WIRE_PROTOCOL_REVISION);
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

static void
tell(struct desk_stream *s, uint64_t after, uint64_t unopened, uint64_t passed, uint64_t workers)
{
    struct wire_to_node m = {.has_conns = true, .conns = {after, unopened, passed, workers}};
    desk_send(&d, s, &m);
}

static void expect(uint64_t now, uint64_t total, uint64_t workers)
{
    static uint64_t read;
    desk_read(&d, &b, ++read, WIRE_READ_STATS, 0);
    const struct wire_stats *s = &desk_find_read(&b, read)->stats.all;
    assert_int_equal(s->connections, now);
    assert_int_equal(s->total_connections, total);
    assert_int_equal(s->workers, workers);
    struct wire_read r = {
        .read = ++read, .conn = 1, .kind = WIRE_READ_STATS_TUBE, .tube = cb_span_str("default")};
    struct wire_to_node m = {.reads = &r, .n_reads = 1};
    desk_send(&d, &b, &m);
    assert_int_equal(desk_find_read(&b, read)->stats.tube.using_, now);
    assert_int_equal(desk_find_read(&b, read)->stats.tube.watching, now);
}

static void they_are_counted(void **state)
{
    (void)state;
    unsigned before = d.n_log;
    expect(0, 0, 0);
    tell(&a, 0, 3, 0, 0);
    tell(&b, 0, 1, 5, 1);
    expect(4, 9, 1);
    tell(&a, 0, 2, 1, 2);
    expect(3, 9, 3);
    assert_int_equal(d.n_log, before);
    /* They belong to their proxy. */
    desk_close(&a);
    desk_advance(&d, DESK_TIMEOUT_NS / 2);
    tell(&b, 0, 1, 5, 1);
    desk_advance(&d, DESK_TIMEOUT_NS / 2);
    desk_apply_all(&d);
    expect(1, 6, 1);
}

/* While the request that opens it is on its way, the word from before holds. */
static void none_is_counted_twice_or_not_at_all(void **state)
{
    (void)state;
    tell(&a, 0, 2, 0, 0);
    struct wire_request r = {.number = 1, .command.conn = 1, .command.op = CB_OP_CONN_OPEN};
    struct wire_to_node m = {
        .requests = &r, .n_requests = 1, .has_conns = true, .conns = {1, 1, 0, 0}};
    desk_send(&d, &a, &m);
    r.number = 2;
    r.command.conn = 2;
    m.conns = (struct wire_conns){2, 0, 0, 0};
    desk_send(&d, &a, &m);
    assert_int_equal(d.n_log - d.n_applied, 2);
    desk_apply(&d);
    assert_int_equal(d.n_log - d.n_applied, 1); /* the second one */
    static const struct wire_read q = {.read = 500, .conn = 1, .kind = WIRE_READ_STATS, .after = 1};
    struct wire_read copy = q;
    struct wire_to_node ask = {.reads = &copy, .n_reads = 1};
    desk_send(&d, &b, &ask); /* rides on the third entry, which is empty */
    desk_apply_all(&d);
    expect(2, 2, 0);
}

/* Whatever a proxy says, it costs no memory without bound. */
static void a_proxy_that_never_sends_its_requests(void **state)
{
    (void)state;
    for (uint64_t i = 1; i <= 100000; i++) {
        struct wire_to_node m = {.has_conns = true, .conns = {.after = i, .unopened = i}};
        m.seq = ++a.seq;
        assert_true(proposer_stream_message(d.p, a.st, &m));
    }
    expect(1, 1, 0);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(they_are_counted),
        T(none_is_counted_twice_or_not_at_all),
        T(a_proxy_that_never_sends_its_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
