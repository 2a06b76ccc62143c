/* Proves that frames of every size pass through TLS, that only a node's certificate opens the port,
 * and that a link goes over to TLS while it runs. */
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/tls/tls_stream.h"
#include "unit/common/tls/tls_kit.h"
#include "unit/node/link/link_rig.h"

static struct rig r;
static struct rig_member *const from = &r.m[0];
static struct rig_member *const to = &r.m[1];

static void begin(struct tls *sender, struct tls *receiver)
{
    rig_init(&r);
    kit_log_begin();
    from->tls = sender;
    to->tls = receiver;
    rig_start(from, "127.0.0.1");
    rig_start(to, "127.0.0.1");
}

static void finish(void)
{
    rig_fini(&r);
    tls_close(from->tls);
    tls_close(to->tls);
}

static void pass(struct cb_span body)
{
    uint64_t before = to->received;
    rig_run_until(&r, rig_send_bytes(from, to, body));
    rig_run_until(&r, to->received > before);
    assert_true(cb_span_eq(cb_buf_span(&to->last), body));
}

static void frames_of_every_size_arrive(void **state)
{
    (void)state;
    static uint8_t body[600000];
    for (size_t i = 0; i < sizeof body; i++) {
        body[i] = (uint8_t)(i % 251);
    }
    begin(kit_open(KIT_NODE, NULL), kit_open(KIT_NODE, NULL));
    for (size_t len = 9; len < sizeof body; len *= 3) {
        pass(cb_span(body, len));
    }
    finish();
}

static void a_proxy_cannot_speak_raft(void **state)
{
    (void)state;
    begin(kit_open(KIT_PROXY, NULL), kit_open(KIT_NODE, NULL));
    assert_true(rig_poke(from, to));
    rig_run_until(&r, rig_counters(to)->untrusted > 0);
    assert_true(kit_log_has("port=raft from=127.0.0.1:") && kit_log_has(KIT_PROXY));
    assert_int_equal(rig_counters(to)->frames_received, 0);
    finish();
}

static void a_link_goes_over_to_tls(void **state)
{
    (void)state;
    begin(kit_open(KIT_NODE, "allow"), kit_open(KIT_NODE, "allow"));
    pass(cb_span_str("in the clear"));
    kit_reload(from->tls, KIT_NODE, "prefer");
    rig_run_until(&r, rig_counters(to)->accepted == 2);
    kit_reload(to->tls, KIT_NODE, "require");
    pass(cb_span_str("encrypted"));
    assert_int_equal(rig_counters(to)->untrusted, 0);
    finish();
}

static void frames_pass_between_the_handshakes_of_a_storm(void **state)
{
    enum { STORM = 30 };
    struct pollfd sockets[STORM];
    (void)state;
    begin(kit_open(KIT_NODE, NULL), kit_open(KIT_NODE, NULL));
    pass(cb_span_str("before the storm"));
    struct tls_stream *hello = tls_stream_connect(from->tls);
    for (size_t i = 0; i < STORM; i++) {
        sockets[i] = (struct pollfd){.fd = rig_socket(to), .events = POLLIN};
        rig_say(sockets[i].fd, cb_buf_span(tls_stream_output(hello)));
    }
    tls_stream_destroy(hello);
    rig_run_until(&r, poll(sockets, STORM, 0) > 0);
    pass(cb_span_str("during the storm"));
    assert_in_range(poll(sockets, STORM, 0), 1, STORM - 1);
    rig_run_until(&r, poll(sockets, STORM, 0) == STORM);
    for (size_t i = 0; i < STORM; i++) {
        (void)close(sockets[i].fd);
    }
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_of_every_size_arrive),
        cmocka_unit_test(a_proxy_cannot_speak_raft),
        cmocka_unit_test(a_link_goes_over_to_tls),
        cmocka_unit_test(frames_pass_between_the_handshakes_of_a_storm),
    };
    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
