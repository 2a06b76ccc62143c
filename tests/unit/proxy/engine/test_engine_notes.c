/* What the proxy sends to save log writes and round trips: notes of a
 * connection's tubes and of its end, and requests for pipelined reserves. */
#include "unit/proxy/engine/engine_rig.h"

#include <string.h>

static int setup(void **state)
{
    static struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    *state = &r;
    return 0;
}

static int teardown(void **state)
{
    rig_fini(*state);
    return 0;
}

static void use_a(struct rig *r)
{
    rig_write(r, 0, "use a\r\n");
    rig_sends(r, "kind=13", "#");
    rig_got(r, 0, "");
    (void)rig_read_result(r, 1, true);
    rig_deliver(r, 3, 0);
    rig_got(r, 0, "USING a\r\n");
}

static void only_the_put_needs_requests(void **state)
{
    struct rig *r = *state;
    use_a(r);
    rig_write(r, 0, "put 0 0 1 1\r\nx\r\n");
    rig_sends(r, "#1 c1 CONN_SET body=a default; #2 c1 PUT", "USE");
    rig_result(r, 1, 2, 1, WIRE_INSERTED);
    rig_deliver(r, 4, 2);
    rig_gone(r, 0);
    rig_sends(r, "", "closed"); /* it waits a moment for a message that goes anyway */
    rig_sleep(r, 100);          /* the rig's clock, past that moment */
    rig_sends(r, "closed c1", "#");
    rig_connect(r, 1);
    rig_write(r, 1, "kick 1\r\n");
    rig_sends(r, "#3 c1 CONN_CLOSE", "closed");
}

static void a_close_travels_with_the_next_message(void **state)
{
    struct rig *r = *state;
    use_a(r);
    rig_gone(r, 0);
    rig_sends(r, "", "closed");
    rig_sleep(r, 50); /* the rig's clock */
    rig_sends(r, "", "closed");
    rig_connect(r, 1);
    rig_write(r, 1, "use b\r\n");
    rig_sends(r, "closed c1", "#");
}

static void the_leader_sets_the_number_of_unconfirmed_messages(void **state)
{
    struct rig *r = *state;
    for (uint32_t window = 1; window <= 5; window += 4) {
        r->reply.window = window;
        rig_deliver(r, r->last_seq, 0);
        for (uint32_t i = 0; i < window; i++) {
            rig_write(r, 0, "kick 1\r\n");
            rig_sends(r, "KICK", "PUT");
        }
        rig_write(r, 0, "kick 1\r\n");
        rig_sends(r, "", "KICK");
    }
}

static void the_proxy_lists_the_tubes_of_a_known_connection(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "use a\r\nlist-tube-used\r\nlist-tubes-watched\r\n");
    rig_sends(r, "kind=13", "#");
    (void)rig_read_result(r, 1, true);
    rig_deliver(r, 3, 0);
    rig_got(r, 0, "USING a\r\nUSING a\r\nOK 14\r\n---\n- default\n\r\n");
    rig_sends(r, "", "kind=");
}

static void a_probe_waits_for_the_leader(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "list-tube-used\r\n");
    rig_sends(r, "kind=", "#");
    rig_got(r, 0, "");
}

static void an_end_does_not_overtake_a_put(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "put 0 0 1 1\r\nx\r\nuse a\r\n");
    rig_gone(r, 0);
    rig_sends(r, "#3 c1 USE tube=a; #4 c1 CONN_DOUBT; #5 c1 CONN_CLOSE", "closed");
}

static void a_new_leader_gets_the_tubes_as_a_request(void **state)
{
    struct rig *r = *state;
    use_a(r);
    rig_closed(r, "not the leader", NULL);
    rig_sends(r, "attach", "#");
    rig_attached(r, 9, 0, 0);
    rig_deliver(r, 1, 0);
    rig_sends(r, "#1 c1 CONN_SET body=a default", "kind=");
}

static void a_line_that_got_no_job_runs_later(void **state)
{
    struct rig *r = *state;
    rig_write(r, 0, "reserve\r\nreserve\r\nreserve\r\nkick 1\r\n");
    rig_sends(r, "#4 c1 RESERVE_AHEAD", "KICK");
    rig_result(r, 1, 2, 1, WIRE_RESERVED);
    rig_result(r, 2, 3, 1, WIRE_NO_JOB);
    rig_result(r, 3, 4, 1, WIRE_RESERVED);
    rig_deliver(r, 3, 4);
    rig_sends(r, "#5 c1 RESERVE;", "#6");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_put_needs_requests, setup, teardown),
        cmocka_unit_test_setup_teardown(the_proxy_lists_the_tubes_of_a_known_connection, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_probe_waits_for_the_leader, setup, teardown),
        cmocka_unit_test_setup_teardown(a_close_travels_with_the_next_message, setup, teardown),
        cmocka_unit_test_setup_teardown(the_leader_sets_the_number_of_unconfirmed_messages, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_end_does_not_overtake_a_put, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_leader_gets_the_tubes_as_a_request, setup, teardown),
        cmocka_unit_test_setup_teardown(a_line_that_got_no_job_runs_later, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
