/* Proves what silent nodes cost the tool, which nodes it may pass, and that a change goes to one
 * node at a time. Scripted nodes on virtual time replace ctl_rpc. */
#include "ctl/client/ctl_dial.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/cb_math.h"
#include "common/version/cb_version.h"
#include "common/wire/wire_admin.h"
#include "common/wire/wire_jobs.h"
#include "ctl/client/ctl_leader.h"
#include "ctl/client/ctl_status.h"

#define NODES 5
#define SILENT 1000000 /* a round trip, in ms */
#define OURS 7
#define THEIRS 8

/* A connection takes two round trips, and a call one. */
struct rpc_client {
    struct node *node;
    struct ctl_rpc *call; /* NULL: this place is free */
    const char *path;     /* NULL: no call is running */
    uint64_t accepted_ms, due_ms;
};

static struct node {
    uint64_t cluster, leader;
    const char *members; /* a digit for each id */
    uint64_t trip_ms, busy_ms;
    uint64_t raises_ms; /* until this time, its feature level is too low */
    bool is_unhealthy, is_old;
    unsigned connections, changes;
} nodes[NODES + 1]; /* by id */

static const char *const addresses[] = {"n1:1", "n2:1", "n3:1", "n4:1", "n5:1"};
static struct rpc_client clients[CTL_DIAL_ADDRESSES_MAX];
static uint64_t now_ms, given_ns, began_ms;

/* ---- the replaced functions ---- */

uint64_t uv_hrtime(void)
{
    return now_ms * CB_NS_PER_MS;
}

void uv_sleep(unsigned ms)
{
    now_ms += ms;
}

uint64_t ctl_rpc_given_timeout(void)
{
    return given_ns;
}

bool rpc_client_is_established(const struct rpc_client *client)
{
    return now_ms >= client->accepted_ms;
}

uint64_t rpc_client_progress_ns(const struct rpc_client *client)
{
    return rpc_client_is_established(client) ? client->accepted_ms * CB_NS_PER_MS : 0;
}

void ctl_rpc_open(struct ctl_rpc *c, const char *address, enum ctl_rpc_limit limit, uint64_t ns)
{
    struct rpc_client *client = clients;
    while (client->call != NULL) {
        client++;
    }
    *client = (struct rpc_client){.node = &nodes[address[1] - '0'], .call = c};
    *c = (struct ctl_rpc){.client = client, .limit = limit, .timeout_ns = ns};
}

void ctl_rpc_close(struct ctl_rpc *c)
{
    *c->client = (struct rpc_client){0};
    cb_buf_fini(&c->reply);
}

void ctl_rpc_start(struct ctl_rpc *c, const char *path, struct cb_span request)
{
    (void)request;
    struct rpc_client *client = c->client;
    struct node *n = client->node;
    for (const struct rpc_client *o = clients; o < clients + CTL_DIAL_ADDRESSES_MAX; o++) {
        if (o->path != NULL) {
            assert_string_not_equal(o->path, WIRE_ADMIN_APPLY);
            assert_string_not_equal(path, WIRE_ADMIN_APPLY);
        }
    }
    if (client->accepted_ms == 0) {
        client->accepted_ms = now_ms + 2 * n->trip_ms;
        n->connections++;
    }
    n->changes += strcmp(path, WIRE_ADMIN_APPLY) == 0;
    client->path = path;
    client->due_ms = cb_max(now_ms, client->accepted_ms) + n->trip_ms + n->busy_ms;
    if (n->trip_ms == SILENT) {
        client->due_ms = now_ms + c->timeout_ns / CB_NS_PER_MS;
    }
    c->is_done = false;
    c->started_ns = uv_hrtime();
    cb_buf_clear(&c->reply);
}

static void write_status(const struct node *n, struct cb_buf *out)
{
    uint64_t id = (uint64_t)(n - nodes);
    struct wire_status s = {.id = id, .cluster = n->cluster, .leader = n->leader, .term = 1};
    s.level = now_ms < n->raises_ms ? CB_VERSION_LOWEST_LEVEL - 1 : CB_VERSION_LOWEST_LEVEL;
    s.level_max = n->is_old ? s.level : CB_VERSION_FEATURE_LEVEL;
    s.serving = s.is_judged = n->leader == id;
    for (const char *digit = n->members; *digit != '\0'; digit++) {
        uint64_t member = (uint64_t)(*digit - '0');
        bool has_trouble = s.serving && nodes[member].is_unhealthy;
        *wire_status_add_member(&s) =
            (struct wire_member){.id = member,
                                 .name = cb_span_str(addresses[member - 1]),
                                 .grpc = cb_span_str(addresses[member - 1]),
                                 .role = cb_span_str("voter"),
                                 .trouble = cb_span_str(has_trouble ? "it does not reply" : "")};
    }
    wire_status_encode(&s, out);
    wire_status_fini(&s);
}

static void finish(struct rpc_client *client)
{
    struct ctl_rpc *c = client->call;
    const struct node *n = client->node;
    c->code = RPC_OK;
    c->message[0] = '\0';
    if (n->trip_ms == SILENT) {
        c->code = RPC_DEADLINE_EXCEEDED;
    } else if (strcmp(client->path, CTL_RPC_STATUS) == 0 || n == &nodes[n->leader]) {
        write_status(n, &c->reply);
    } else {
        c->code = RPC_UNAVAILABLE;
        (void)snprintf(c->message, sizeof(c->message), WIRE_JOBS_NOT_LEADER);
    }
    c->is_done = true;
    c->ended_ns = uv_hrtime();
    client->path = NULL;
}

void ctl_rpc_poll(uint64_t until_ns)
{
    (void)until_ns; /* any event may end the wait earlier */
    assert_true(++now_ms < began_ms + SILENT);
    for (struct rpc_client *c = clients; c < clients + CTL_DIAL_ADDRESSES_MAX; c++) {
        if (c->path != NULL && now_ms >= c->due_ms) {
            finish(c);
        }
    }
}

void ctl_rpc_sleep(uint64_t ms)
{
    for (; ms > 0; ms--) {
        ctl_rpc_poll(UINT64_MAX);
    }
}

bool ctl_rpc_call(struct ctl_rpc *c, const char *path, struct cb_span request)
{
    ctl_rpc_start(c, path, request);
    while (!c->is_done) {
        ctl_rpc_poll(UINT64_MAX);
    }
    return c->code == RPC_OK;
}

bool ctl_rpc_follow(struct ctl_rpc *c,
                    const char *path,
                    struct cb_span request,
                    ctl_rpc_message_fn take,
                    void *data)
{
    return ctl_rpc_call(c, path, request) && !take(data, cb_buf_span(&c->reply));
}

/* ---- the tests ---- */

static void begin_command(void)
{
    now_ms += 2000;
    began_ms = now_ms;
}

static void make_cluster(uint64_t leader, uint64_t trip_ms)
{
    begin_command();
    given_ns = 0;
    for (unsigned id = 1; id <= NODES; id++) {
        nodes[id] = (struct node){
            .cluster = OURS, .leader = leader, .members = "12345", .trip_ms = trip_ms};
    }
}

static void silence(unsigned id)
{
    nodes[id].trip_ms = SILENT;
    nodes[id].is_unhealthy = true;
}

/* Returns the id of the node whose status is taken. */
static unsigned dial(void)
{
    struct ctl_rpc *node = ctl_dial_open(addresses[0], CTL_RPC_PROBE, CB_NS_PER_S);
    unsigned at = ctl_dial_read(&node, addresses, NODES, CTL_RPC_STATUS, CB_SPAN_NULL);
    assert_ptr_equal(node->client->node, &nodes[at + 1]);
    ctl_dial_close(node);
    return at + 1;
}

/* Calls the leader through the first `n` addresses, and returns the time in ms. The feature level
 * is known, as it is after a command has resolved its cluster. */
static uint64_t call(const char *path, unsigned n, const char *named)
{
    struct ctl_targets t = {
        .n = n, .leader = named, .timeout_ns = 10 * CB_NS_PER_S, .skips_level_check = true};
    struct cb_buf error = CB_BUF_NULL;
    struct cb_span reply;
    begin_command();
    memcpy(t.v, addresses, sizeof(addresses));
    struct ctl_leader *l = ctl_leader_open(&t, &error);
    assert_true(ctl_leader_call(l, path, CB_SPAN_NULL, &reply));
    ctl_leader_close(l);
    return now_ms - began_ms;
}

static void each_silent_member_costs_one_delay(void **state)
{
    (void)state;
    for (unsigned leader = 1; leader <= NODES; leader++) {
        for (unsigned a = 1; a <= NODES; a++) {
            for (unsigned b = a; b <= NODES; b++) {
                if (a == leader || b == leader) {
                    continue;
                }
                make_cluster(leader, 1);
                silence(a);
                silence(b);
                uint64_t limit_ms = (a == b ? 150 : 300) + 30;
                assert_true(call(WIRE_JOBS_LIST_TUBES, NODES, NULL) <= limit_ms);
                assert_true(call(WIRE_ADMIN_APPLY, NODES, NULL) <= limit_ms);
                assert_int_equal(nodes[a].changes + nodes[b].changes, 0);
                assert_int_equal(nodes[leader].changes, 1);
            }
        }
    }
}

static void a_follower_leads_to_a_leader_that_was_not_given(void **state)
{
    (void)state;
    make_cluster(5, 1);
    silence(1);
    silence(3);
    assert_true(call(WIRE_ADMIN_APPLY, 2, NULL) <= 330);
}

static void a_change_continues_if_the_named_leader_has_frozen(void **state)
{
    (void)state;
    make_cluster(4, 1);
    silence(1);
    silence(2);
    assert_true(call(WIRE_ADMIN_APPLY, NODES, addresses[0]) <= 3000 + 180);
    assert_int_equal(nodes[2].changes, 0);
}

static void a_near_cluster_gets_one_connection(void **state)
{
    (void)state;
    make_cluster(1, 40);
    assert_int_equal(dial(), 1);
    assert_int_equal(nodes[2].connections, 0);
}

/* A plain walk takes four round trips for each follower, and three for the leader. */
static void a_distant_cluster_is_not_slower(void **state)
{
    (void)state;
    for (unsigned leader = 1; leader <= NODES; leader++) {
        uint64_t walk_ms = (4 * (leader - 1) + 3) * UINT64_C(400);
        make_cluster(leader, 400);
        assert_true(call(WIRE_JOBS_LIST_TUBES, NODES, NULL) <= walk_ms);
        assert_true(call(WIRE_ADMIN_APPLY, 1, NULL) <= walk_ms);
        assert_int_equal(call(WIRE_ADMIN_APPLY, NODES, addresses[leader - 1]), 3 * 400);
    }
}

/* Calls the leader without knowing its feature level. Returns how many of `n` calls succeed. */
static unsigned call_unchecked(const char *path, unsigned n)
{
    struct ctl_targets t = {.n = NODES, .timeout_ns = 10 * CB_NS_PER_S};
    struct cb_buf error = CB_BUF_NULL;
    struct cb_span reply;
    unsigned done = 0;
    begin_command();
    memcpy(t.v, addresses, sizeof(addresses));
    struct ctl_leader *l = ctl_leader_open(&t, &error);
    for (unsigned i = 0; i < n; i++) {
        done += ctl_leader_call(l, path, CB_SPAN_NULL, &reply);
    }
    assert_true(done == n || (ctl_leader_has_refused(l) && cb_buf_len(&error) > 0));
    ctl_leader_close(l);
    cb_buf_fini(&error);
    return done;
}

static void a_cluster_below_the_lowest_level_gets_lists_but_no_change(CB_UNUSED void **state)
{
    for (unsigned i = 0; i < 4; i++) {
        unsigned leader = 1 + i / 2;
        make_cluster(leader, 1);
        for (unsigned id = 1; id <= NODES; id++) {
            nodes[id].raises_ms = UINT64_MAX;
            nodes[id].is_old = i % 2 == 0;
        }
        assert_int_equal(call_unchecked(WIRE_JOBS_LIST_TUBES, 1), 1);
        assert_int_equal(call_unchecked(WIRE_ADMIN_APPLY, 2), 0);
        assert_int_equal(nodes[1].changes + nodes[2].changes, 0);
    }
}

static void a_change_waits_for_a_leader_that_raises_the_level(CB_UNUSED void **state)
{
    make_cluster(2, 1);
    nodes[1].raises_ms = UINT64_MAX; /* this follower lags behind */
    nodes[2].raises_ms = now_ms + 4000;
    assert_int_equal(call_unchecked(WIRE_ADMIN_APPLY, 1), 1);
    assert_true(now_ms >= nodes[2].raises_ms);
}

static void the_level_is_checked_once(CB_UNUSED void **state)
{
    make_cluster(1, 40);
    assert_int_equal(call_unchecked(WIRE_ADMIN_APPLY, 5), 5);
    assert_int_equal(now_ms - began_ms, (3 + 5) * 40);
}

static void a_distant_leader_is_not_passed_for_a_near_follower(void **state)
{
    (void)state;
    make_cluster(1, 1);
    nodes[1].trip_ms = 300;
    assert_int_equal(call(WIRE_JOBS_LIST_TUBES, NODES, NULL), 3 * 300);
}

static void a_faster_node_of_another_cluster_is_not_chosen(void **state)
{
    (void)state;
    make_cluster(3, 1);
    nodes[1].trip_ms = 300;
    nodes[2] = (struct node){.cluster = THEIRS, .leader = 2, .members = "2", .trip_ms = 1};
    assert_int_equal(dial(), 1);
    /* It is the rest of a replaced cluster that had the same addresses. */
    nodes[2] = (struct node){.cluster = THEIRS, .members = "12345", .trip_ms = 1};
    assert_int_equal(dial(), 1);
}

static void a_slower_node_of_another_cluster_is_not_passed(void **state)
{
    (void)state;
    make_cluster(3, 1);
    nodes[3].members = "13";
    silence(1);
    nodes[2] = (struct node){.cluster = THEIRS, .leader = 2, .members = "2", .trip_ms = 200};
    assert_int_equal(dial(), 1);
    /* A cluster that lists most of the addresses is the one that the user means. */
    begin_command();
    nodes[3].members = "1345";
    assert_int_equal(dial(), 3);
}

static void an_empty_node_decides_nothing(void **state)
{
    (void)state;
    make_cluster(4, 1);
    silence(1);
    nodes[2] = (struct node){.members = "", .trip_ms = 1};
    assert_int_equal(dial(), 3);
    assert_true(now_ms - began_ms <= 160);
}

static void a_busy_node_is_not_passed(void **state)
{
    (void)state;
    make_cluster(3, 1);
    nodes[1].busy_ms = 500;
    assert_int_equal(dial(), 1);
}

/* Returns whether node 1 counts as running. */
static bool survey(unsigned first, unsigned n)
{
    static struct ctl_status s;
    ctl_status_ask_running(&s, addresses + first, n, CTL_STATUS_TIMEOUT_MS);
    assert_int_equal(s.n, NODES);
    for (const struct ctl_member *m = s.members; m < s.members + s.n; m++) {
        if (m->id == 1) {
            return m->alive;
        }
    }
    fail();
    return false;
}

static void a_survey_passes_a_silent_member(void **state)
{
    (void)state;
    make_cluster(3, 1);
    silence(1);
    silence(2);
    for (given_ns = 0; given_ns <= 60 * CB_NS_PER_S; given_ns += 60 * CB_NS_PER_S) {
        begin_command();
        assert_false(survey(0, NODES));
        assert_true(now_ms - began_ms <= 160);
        begin_command();
        assert_false(survey(2, 1));
        assert_true(now_ms - began_ms <= 160);
    }
}

static void a_command_waits_for_a_silent_member_once(void **state)
{
    (void)state;
    make_cluster(3, 1);
    silence(1);
    assert_int_equal(dial(), 2);
    assert_false(survey(0, NODES));
    assert_true(now_ms - began_ms <= 160);
    begin_command();
    assert_false(survey(0, NODES));
    assert_false(survey(0, NODES));
    assert_true(now_ms - began_ms <= 160);
    nodes[1].trip_ms = 40;
    for (unsigned i = 0; !survey(0, NODES); i++) {
        assert_true(i < 400);
    }
}

static void a_survey_waits_for_a_member_that_is_only_slow(void **state)
{
    (void)state;
    make_cluster(3, 1);
    nodes[1].trip_ms = 100;
    assert_true(survey(0, NODES));
    assert_int_equal(now_ms - began_ms, 3 * 100);
    make_cluster(3, 300);
    nodes[1].is_unhealthy = true;
    nodes[1].busy_ms = 500;
    assert_true(survey(0, NODES));
    assert_true(survey(2, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_silent_member_costs_one_delay),
        cmocka_unit_test(a_follower_leads_to_a_leader_that_was_not_given),
        cmocka_unit_test(a_change_continues_if_the_named_leader_has_frozen),
        cmocka_unit_test(a_near_cluster_gets_one_connection),
        cmocka_unit_test(a_distant_cluster_is_not_slower),
        cmocka_unit_test(a_cluster_below_the_lowest_level_gets_lists_but_no_change),
        cmocka_unit_test(a_change_waits_for_a_leader_that_raises_the_level),
        cmocka_unit_test(the_level_is_checked_once),
        cmocka_unit_test(a_distant_leader_is_not_passed_for_a_near_follower),
        cmocka_unit_test(a_faster_node_of_another_cluster_is_not_chosen),
        cmocka_unit_test(a_slower_node_of_another_cluster_is_not_passed),
        cmocka_unit_test(an_empty_node_decides_nothing),
        cmocka_unit_test(a_busy_node_is_not_passed),
        cmocka_unit_test(a_survey_passes_a_silent_member),
        cmocka_unit_test(a_command_waits_for_a_silent_member_once),
        cmocka_unit_test(a_survey_waits_for_a_member_that_is_only_slow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
