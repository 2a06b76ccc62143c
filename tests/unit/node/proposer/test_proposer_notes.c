/* Notes of a connection's tubes make no entry until a read could observe them, however many
 * come. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

static struct desk d;
static struct desk_stream a, b;

static void note(uint64_t read, const char *tubes)
{
    struct wire_read r = {
        .read = read, .conn = 5, .kind = WIRE_READ_SET_TUBES, .tubes = cb_span_str(tubes)};
    desk_send(&d, &a, &(struct wire_to_node){.reads = &r, .n_reads = 1});
}

static void a_read_through_another_proxy_sees_the_last_note(void **state)
{
    (void)state;
    enum { NOTES = 2000, PER_MESSAGE = 500 };
    static struct wire_read reads[PER_MESSAGE];
    struct jsm_tube_view tube;
    desk_init(&d);
    desk_serve(&d, 3);
    proposer_raise_level(d.p, 3);
    desk_join(&d, &a, "p1");
    desk_join(&d, &b, "p2");
    unsigned entries = d.n_log;
    for (uint64_t n = 0; n < NOTES; n += PER_MESSAGE) {
        for (uint64_t i = 0; i < PER_MESSAGE; i++) {
            reads[i] = (struct wire_read){.read = 1 + n + i,
                                          .conn = 5,
                                          .kind = WIRE_READ_SET_TUBES,
                                          .tubes = cb_span_str("default early")};
        }
        desk_send(&d, &a, &(struct wire_to_node){.reads = reads, .n_reads = PER_MESSAGE});
    }
    note(NOTES + 1, "default late");
    assert_true(desk_last(&a)->reads[0].found);
    assert_int_equal(d.n_log, entries);

    desk_read(&d, &b, 1, WIRE_READ_STATS, 0);
    assert_int_equal(desk_last(&b)->n_reads, 0);
    assert_int_equal(d.n_log, entries + 1);
    assert_in_range(desk_last_items(&d), 1, NOTES / 4);
    desk_apply_all(&d);
    assert_int_equal(desk_last(&b)->reads[0].stats.all.tubes, 2);
    assert_true(jsm_read_tube(d.machine, cb_span_str("late"), &tube));
    desk_close(&d, &a);
    desk_close(&d, &b);
    desk_fini(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_through_another_proxy_sees_the_last_note),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
