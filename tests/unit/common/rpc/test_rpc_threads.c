/* Proves that messages stay complete and in order while I/O threads carry them, that streams may
 * end at any moment, and that a busy loop leaves the I/O to those threads. */
#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#include "common/sys/cb_file.h"
#include "unit/common/rpc/rpc_fixture.h"
#include "unit/common/tls/tls_kit.h"

#define PATH "/t/Count"
#define CLIENTS 6
#define STREAMS 48
#define IO_THREADS 3

/* Both ends of a stream send numbered messages as fast as they can. */
struct end {
    bool is_server;
    uint32_t sent;
    uint32_t received;
    uint32_t stop_at; /* it ends the stream after receiving this number; 0: never */
};

static struct fixture f;
static struct rpc_client *clients[CLIENTS];
static unsigned opened, closed, open_streams, received;
static bool has_churn;

static size_t size_of(uint32_t number)
{
    return sizeof number + (number % 97 == 5 ? 70000 : number % 200);
}

static void send_next(void *ctx, struct rpc_stream *s)
{
    struct end *e = ctx;
    struct cb_buf message = CB_BUF_NULL;
    if (!rpc_stream_can_send(s) || e->sent > e->received + 4) {
        return;
    }
    uint8_t *bytes = cb_buf_reserve(&message, size_of(e->sent));
    memset(bytes, 'x', size_of(e->sent));
    memcpy(bytes, &e->sent, sizeof e->sent);
    cb_buf_commit(&message, size_of(e->sent++));
    rpc_stream_send(s, &message);
}

static void stop_stream(const struct end *e, struct rpc_stream *s)
{
    if (e->stop_at % 2 == 0) {
        rpc_stream_cancel(s);
    } else if (e->is_server) {
        rpc_stream_finish(s, RPC_ABORTED, "enough", NULL);
    } else {
        rpc_stream_end(s);
    }
}

static void on_message(void *ctx, struct rpc_stream *s, struct cb_span message)
{
    struct end *e = ctx;
    assert_int_equal(message.len, size_of(e->received));
    assert_memory_equal(message.ptr, &e->received, sizeof e->received);
    e->received++;
    received++;
    send_next(e, s);
    if (e->received % 3 == 0) { /* this starts the next receive before a stop */
        rpc_stream_pause_reading(s);
        rpc_stream_resume_reading(s);
    }
    if (e->received == e->stop_at) {
        stop_stream(e, s);
    }
}

static void on_closed(void *ctx, struct rpc_stream *s, const struct rpc_status *status)
{
    struct end *e = ctx;
    (void)s;
    (void)status;
    open_streams -= !e->is_server;
    closed++;
    free(e);
}

static const struct rpc_stream_callbacks callbacks = {.on_message = on_message,
                                                      .on_writable = send_next,
                                                      .on_closed = on_closed,
                                                      .is_dialogue = true};

static struct end *create_end(bool is_server)
{
    struct end *e = malloc(sizeof *e);
    CB_ASSERT(e != NULL);
    *e = (struct end){.is_server = is_server, .stop_at = has_churn ? 1 + opened % 23 : 0};
    opened++;
    return e;
}

static void on_stream(void *ctx, struct rpc_stream *s)
{
    (void)ctx;
    struct end *e = create_end(true);
    rpc_stream_accept(s, &callbacks, e);
    send_next(e, s);
}

static void open_up_to(unsigned count)
{
    for (; open_streams < count; open_streams++) {
        struct end *e = create_end(false);
        send_next(e, rpc_client_stream(clients[opened % CLIENTS], PATH, &callbacks, e));
    }
}

static void set_threads(struct fixture *fixture)
{
    rpc_set_io_threads(fixture->rpc, IO_THREADS);
}

static void begin(bool churn)
{
    static const struct rpc_method method = {.path = PATH, .on_stream = on_stream};
    char target[32];
    has_churn = churn;
    opened = closed = received = 0;
    fixture_open(&f, &method, 1, set_threads);
    (void)snprintf(target, sizeof target, "127.0.0.1:%u", f.port);
    const struct rpc_client_config patient = {
        .target = target, .keepalive_ms = 20000, .connect_timeout_ms = 20000};
    for (size_t i = 0; i < CLIENTS; i++) {
        clients[i] = rpc_client_create(f.rpc, &patient);
    }
}

static void finish(void)
{
    fixture_close_server(&f);
    for (size_t i = 0; i < CLIENTS; i++) {
        fixture_close_client(&f);
        f.client = clients[i];
    }
    fixture_close(&f);
    assert_int_equal(closed, opened);
}

/* Returns the number of I/O threads that were woken at least `least` times. */
static unsigned count_working_threads(unsigned long least)
{
    static const char key[] = "\nvoluntary_ctxt_switches:";
    unsigned count = 0;
    DIR *tasks = opendir("/proc/self/task");
    CB_ASSERT(tasks != NULL);
    for (const struct dirent *task; (task = readdir(tasks)) != NULL;) {
        char path[300];
        struct cb_buf status = CB_BUF_NULL;
        (void)snprintf(path, sizeof path, "/proc/self/task/%s/status", task->d_name);
        if (cb_file_read(path, CB_MIB, &status) == 0 && kit_has(&status, "\trpc-io\n")) {
            cb_buf_append(&status, "", 1);
            const char *at = strstr((const char *)cb_buf_span(&status).ptr, key);
            count += at != NULL && strtoul(at + strlen(key), NULL, 10) >= least;
        }
        cb_buf_fini(&status);
    }
    (void)closedir(tasks);
    return count;
}

static void only_a_busy_loop_uses_all_io_threads(void **state)
{
    (void)state;
    begin(false);
    open_up_to(1);
    WAIT_FOR(&f, received > 1000);
    assert_in_range(count_working_threads(20), 0, rpc_tls() != NULL);
    open_up_to(STREAMS);
    WAIT_FOR(&f, received > 5000 && count_working_threads(20) == IO_THREADS);
    assert_int_equal(closed, 0);
    finish();
}

static void streams_end_at_any_moment(void **state)
{
    (void)state;
    begin(true);
    for (int round = 0; round < 10; round++) {
        open_up_to(STREAMS);
        WAIT_FOR(&f, open_streams <= STREAMS / 2);
        if (rpc_tls() != NULL) { /* the clients reconnect, while other threads use the old one */
            kit_reload(rpc_tls(), KIT_NODE, NULL);
        }
    }
    WAIT_FOR(&f, closed == opened);
    finish();
}

static void the_server_closes_at_any_moment(void **state)
{
    (void)state;
    for (int turns = 1; turns < 40; turns += 6) {
        begin(false);
        open_up_to(STREAMS);
        int left = turns;
        WAIT_FOR(&f, left-- == 0);
        finish();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_busy_loop_uses_all_io_threads),
        cmocka_unit_test(streams_end_at_any_moment),
        cmocka_unit_test(the_server_closes_at_any_moment),
    };
    kit_log_begin();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
