/* Proves that bytes arrive unchanged however they are cut, that none of a refused peer does, and
 * that a refusal says who and why. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/tls/tls_stream.h"
#include "unit/common/tls/tls_kit.h"

struct end {
    struct tls *tls;
    struct tls_stream *stream;
    struct cb_buf got;
};

static struct end client;
static struct end server;

static void carry(struct end *from, struct end *to, size_t step)
{
    struct cb_buf *wire = tls_stream_output(from->stream);
    while (cb_buf_len(wire) > 0) {
        size_t len = cb_buf_len(wire) < step ? cb_buf_len(wire) : step;
        (void)tls_stream_read(to->stream, cb_span(cb_buf_span(wire).ptr, len), &to->got);
        cb_buf_consume(wire, len);
    }
}

/* Until the client may write: its certificate has not arrived yet. */
static void begin(struct tls *of_client, struct tls *of_server, size_t step)
{
    client = (struct end){.tls = of_client, .stream = tls_stream_connect(of_client)};
    server = (struct end){.tls = of_server, .stream = tls_stream_accept(of_server, TLS_ROLE_NODE)};
    carry(&client, &server, step);
    carry(&server, &client, step);
}

static void finish(struct end *e)
{
    tls_stream_destroy(e->stream);
    tls_close(e->tls);
    cb_buf_fini(&e->got);
}

static void finish_both(void)
{
    finish(&client);
    finish(&server);
}

static void bytes_arrive_however_they_are_cut(void **state)
{
    (void)state;
    struct cb_buf text = CB_BUF_NULL;
    for (int i = 0; i < 5000; i++) {
        cb_buf_printf(&text, "a secret %d", i);
    }
    for (size_t step = 1; step < 200000; step *= 7) {
        begin(kit_open(KIT_NODE, NULL), kit_open(KIT_NODE, NULL), step);
        kit_reload(server.tls, KIT_NODE, NULL); /* does not disturb what is under way */
        tls_stream_write(client.stream, cb_buf_span(&text));
        assert_false(kit_has(tls_stream_output(client.stream), "a secret"));
        carry(&client, &server, step);
        assert_true(cb_span_eq(cb_buf_span(&server.got), cb_buf_span(&text)));
        tls_stream_end(client.stream);
        carry(&client, &server, step);
        assert_int_equal(tls_stream_state(server.stream), TLS_STREAM_ENDED);
        tls_stream_write(server.stream, cb_span_str("a last word"));
        carry(&server, &client, step);
        assert_true(kit_has(&client.got, "a last word"));
        finish_both();
    }
    cb_buf_fini(&text);
}

static void expect_refusal(const struct end *by, const char *who, const char *why)
{
    assert_int_equal(tls_stream_state(by->stream), TLS_STREAM_FAILED);
    assert_int_equal(tls_stream_role(by->stream), TLS_ROLE_NONE);
    assert_int_equal(cb_buf_len(&by->got), 0);
    assert_string_equal(tls_stream_peer(by->stream), who);
    assert_non_null(strstr(tls_stream_error(by->stream), why));
    finish_both();
}

static void say_hello_as(struct tls *t)
{
    begin(t, kit_open(KIT_NODE, NULL), SIZE_MAX);
    tls_stream_write(client.stream, cb_span_str("hello"));
    carry(&client, &server, SIZE_MAX);
}

static void the_wrong_client_is_not_heard(void **state)
{
    (void)state;
    say_hello_as(kit_open(KIT_OPERATOR, NULL));
    expect_refusal(&server, KIT_OPERATOR, "role is not allowed");
    say_hello_as(kit_open_foreign(KIT_NODE));
    expect_refusal(&server, KIT_NODE, "not signed by a CA");
}

static void the_wrong_server_is_not_spoken_to(void **state)
{
    (void)state;
    begin(kit_open(KIT_NODE, NULL), kit_open("coolbeans://bank/node/n1", NULL), SIZE_MAX);
    expect_refusal(&client, "coolbeans://bank/node/n1", "another cluster");
    begin(kit_open(KIT_NODE, NULL), kit_open(KIT_PROXY, NULL), SIZE_MAX);
    expect_refusal(&client, KIT_PROXY, "serverAuth");
}

static void a_changed_byte_ends_the_stream(void **state)
{
    (void)state;
    begin(kit_open(KIT_NODE, NULL), kit_open(KIT_NODE, NULL), SIZE_MAX);
    tls_stream_write(client.stream, cb_span_str("hello"));
    struct cb_buf *wire = tls_stream_output(client.stream);
    wire->base[wire->end - 20] ^= 1;
    carry(&client, &server, SIZE_MAX);
    expect_refusal(&server, KIT_NODE, "bad record mac");
}

static void plain_bytes_pass_until_tls_is_required(void **state)
{
    (void)state;
    struct end e = {.tls = kit_open(KIT_NODE, "prefer")};
    e.stream = tls_stream_accept(e.tls, TLS_ROLE_NODE);
    assert_int_equal(tls_stream_read(e.stream, cb_span_str("a"), &e.got), TLS_STREAM_OPEN);
    assert_int_equal(tls_stream_read(e.stream, cb_span_str("\x16"), &e.got), TLS_STREAM_OPEN);
    kit_reload(e.tls, KIT_NODE, "require");
    assert_int_equal(tls_stream_read(e.stream, cb_span_str("b"), &e.got), TLS_STREAM_FAILED);
    assert_true(cb_span_eq(cb_buf_span(&e.got), cb_span_str("a\x16")));
    finish(&e);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bytes_arrive_however_they_are_cut),
        cmocka_unit_test(the_wrong_client_is_not_heard),
        cmocka_unit_test(the_wrong_server_is_not_spoken_to),
        cmocka_unit_test(a_changed_byte_ends_the_stream),
        cmocka_unit_test(plain_bytes_pass_until_tls_is_required),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
