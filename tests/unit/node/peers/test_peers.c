/* Proves the schedule of the exchange, and that each question ends once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/wire/wire_cluster.h"
#include "node/peers/peers_core.h"
#include "support/fake_peers_net.h"

static struct fake_peers_net net;
static struct peers *peers;
static unsigned n_heard;
static const struct wire_exchange_reply reply = {
    .who = {.state = WIRE_IDENTIFY_BOOTSTRAPPED, .id = 2},
    .clock.now_ns = 7,
    .digests = {.n = 1, .index = {5}}};

static void on_round(void *data)
{
    (void)data;
    peers_ask(peers, "a:1");
}

static void on_question(void *data, struct wire_exchange_request *out)
{
    (void)data;
    out->who.id = 1;
    out->who.cluster = 5;
    out->members[out->n_members++] = (struct wire_place){.id = 2, .name = "a", .grpc = "a:1"};
}

static void on_heard(void *data, const struct peer *peer)
{
    (void)data;
    assert_ptr_equal(peer, peers_get(peers, peer->address));
    n_heard++;
}

/* How long it took until then. */
static uint64_t next_round(void)
{
    uint64_t ns = net.timer_ns - net.now_ns;
    net.now_ns = net.timer_ns;
    peers_timer_fired(peers);
    return ns;
}

static int setup(void **state)
{
    (void)state;
    fake_peers_net_init(&net);
    n_heard = 0;
    peers = peers_create(&net.net, &(struct peers_events){NULL, on_round, on_question, on_heard});
    peers_start(peers);
    return next_round() != 0;
}

static int teardown(void **state)
{
    (void)state;
    peers_destroy(peers);
    return 0;
}

static void a_hurry_is_for_one_round(void **state)
{
    (void)state;
    assert_int_equal(next_round(), PEERS_ROUND_NS);
    peers_hurry(peers);
    peers_hurry(peers);
    assert_int_equal(next_round(), PEERS_HURRY_NS);
    assert_int_equal(next_round(), PEERS_ROUND_NS);
    assert_int_equal(net.n_calls, 1); /* who has not answered is not asked again */
}

static void the_last_answer_outlives_failures(void **state)
{
    (void)state;
    assert_null(peers_get(peers, "a:1"));
    net.now_ns += 30;
    fake_peers_net_answer(&net, "a:1", &reply);
    assert_int_equal(peers_get(peers, "a:1")->clock_age_ns, 30);
    (void)next_round();
    fake_peers_net_answer(&net, "a:1", NULL);
    (void)next_round();
    fake_peers_net_end(&net, "a:1", (struct peers_result){.bytes = cb_span_str("\xff")});
    const struct peer *p = peers_get(peers, "a:1");
    assert_true(n_heard == 3 && p->missed == 2 && p->said.clock.now_ns == 7);
    assert_string_equal(p->why, "its reply is malformed");
}

static void who_was_not_asked_for_longest_is_forgotten(void **state)
{
    (void)state;
    for (int i = 0; i < 3 * PEERS_MAX; i++) {
        char address[16];
        (void)snprintf(address, sizeof(address), "h%d:1", i);
        fake_peers_net_answer(&net, "a:1", &reply);
        peers_ask(peers, address);
        fake_peers_net_answer(&net, address, &reply);
        (void)next_round();
        assert_non_null(peers_get(peers, "a:1"));
    }
    assert_null(peers_get(peers, "h0:1"));
}

static void nothing_comes_after_a_stop(void **state)
{
    (void)state;
    peers_stop(peers);
    fake_peers_net_answer(&net, "a:1", &reply);
    (void)next_round();
    peers_ask(peers, "b:1");
    assert_int_equal(n_heard + net.n_calls, 0);
}

static bool reconnects_after(uint64_t cluster, uint64_t id)
{
    struct wire_exchange_reply from = reply;
    struct cb_buf bytes = CB_BUF_NULL;
    bool reconnect = false;
    from.who.cluster = cluster;
    from.who.id = id;
    wire_exchange_reply_encode(&from, &bytes);
    fake_peers_net_end(
        &net, "a:1", (struct peers_result){.bytes = cb_buf_span(&bytes), .reconnect = &reconnect});
    cb_buf_fini(&bytes);
    (void)next_round();
    return reconnect;
}

static void the_wrong_node_causes_a_reconnect(void **state)
{
    (void)state;
    assert_false(reconnects_after(5, 2));
    assert_true(reconnects_after(5, 3));
    assert_true(reconnects_after(6, 2));
}

static bool has_part;

typeof(core_state_came) __wrap_core_state_came;

void __wrap_core_state_came(struct core *c, const struct core_state_part *part)
{
    (void)c;
    has_part = part != NULL;
}

static void a_fetch_from_the_wrong_node_causes_a_reconnect(void **state)
{
    for (uint64_t id = 2; id <= 3; id++) {
        struct peers_fetch fetch = {.core = (void *)state, .cluster = 5, .self = 1, .from = 2};
        const struct wire_state_reply m = {.cluster = 5, .id = id, .result = WIRE_STATE_BEHIND};
        struct cb_buf bytes = CB_BUF_NULL;
        bool reconnect = false;
        wire_state_reply_encode(&m, &bytes);
        peers_core_fetch(&fetch, &net.net, "b:1", &(struct core_state_ask){0}, CB_NS_PER_S);
        fake_peers_net_end(
            &net, "b:1",
            (struct peers_result){.bytes = cb_buf_span(&bytes), .reconnect = &reconnect});
        assert_int_equal(has_part, id == 2);
        assert_int_equal(reconnect, id != 2);
        cb_buf_fini(&bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_wrong_node_causes_a_reconnect, setup, teardown),
        cmocka_unit_test_setup_teardown(a_fetch_from_the_wrong_node_causes_a_reconnect, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_hurry_is_for_one_round, setup, teardown),
        cmocka_unit_test_setup_teardown(the_last_answer_outlives_failures, setup, teardown),
        cmocka_unit_test_setup_teardown(who_was_not_asked_for_longest_is_forgotten, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(nothing_comes_after_a_stop, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
