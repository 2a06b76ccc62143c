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
    desk_close(&a);
    desk_close(&b);
    desk_fini(&d);
}

static void expect_watchers(uint64_t of_mail, uint64_t of_sms)
{
    const struct cb_span tubes[] = {cb_span_str("mail"), cb_span_str("sms")};
    uint64_t watching[2];
    for (size_t i = 0; i < 2; i++) {
        struct jsm_tube_view v;
        watching[i] = jsm_read_tube(d.machine, tubes[i], &v) ? v.watching : 0;
    }
    proposer_add_watchers(d.p, tubes, watching, 2);
    assert_int_equal(watching[0], of_mail);
    assert_int_equal(watching[1], of_sms);
}

/* Returns the number of entries that it caused. */
static unsigned scrape_after(uint64_t seconds)
{
    unsigned entries = d.n_log;
    for (uint64_t i = 0; i < seconds; i++) {
        desk_advance(&d, CB_NS_PER_S);
        desk_send(&d, &a, &(struct wire_to_node){0}); /* a silent session would be detached */
    }
    proposer_scraped(d.p);
    proposer_turn(d.p);
    desk_apply_all(&d);
    return d.n_log - entries;
}

static void a_scrape_counts_unlogged_watchers_and_causes_few_entries(void **state)
{
    (void)state;
    uint64_t conn = 5;
    desk_init(&d);
    desk_serve(&d, 3);
    desk_join(&d, &a, "p1");
    assert_int_equal(scrape_after(0), 0);
    note(1, "default sms");
    note(2, "default mail");
    expect_watchers(1, 0);
    assert_int_equal(scrape_after(0), 1);
    expect_watchers(1, 0);
    note(3, "default mail sms");
    assert_int_equal(scrape_after(9), 0);
    expect_watchers(1, 1);
    desk_send(&d, &a, &(struct wire_to_node){.closed = &conn, .n_closed = 1});
    expect_watchers(0, 0);
    assert_int_equal(scrape_after(1), 1);
    assert_int_equal(scrape_after(10), 0);
    desk_close(&a);
    desk_fini(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_through_another_proxy_sees_the_last_note),
        cmocka_unit_test(a_scrape_counts_unlogged_watchers_and_causes_few_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
