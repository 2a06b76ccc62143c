/* The first start of a cluster (design D12): asks the other members until this one may take part;
 * node/members/founding.h has the rule. */
#include "node/node_internal.h"

#include <inttypes.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "node/members/founding.h"

#define ASK_EVERY_MS 100
#define ASK_TIMEOUT_NS CB_NS_PER_S
#define LOG_EVERY_NS (5 * CB_NS_PER_S)

struct peer {
    struct node_bootstrap *b;
    struct rpc_client *client;
    struct rpc_unary *call; /* NULL: none is under way */
    const struct roster_member *member;
    uint64_t id;
    struct founding_member word;
    char why[160]; /* it is of no use yet; "": it is */
};

struct node_bootstrap {
    struct node *n;
    struct peer peers[CB_CLUSTER_NODES_MAX];
    size_t n_peers;
    size_t n_closed;
    uv_timer_t timer;
    uint64_t logged_ns;
    uint64_t drawn; /* the cluster's identity, if this node is to choose it */
};

static void on_client_closed(void *ctx)
{
    struct node_bootstrap *b = ctx;
    if (++b->n_closed == b->n_peers) {
        cb_free(b);
    }
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct node_bootstrap *b = handle->data;
    if (b->n_peers == 0) {
        cb_free(b);
        return;
    }
    for (size_t i = 0; i < b->n_peers; i++) {
        rpc_client_close(b->peers[i].client, on_client_closed, b);
    }
}

static void finish(struct node_bootstrap *b)
{
    struct node *n = b->n;
    n->bootstrap = NULL;
    b->timer.data = b;
    uv_close((uv_handle_t *)&b->timer, on_timer_closed);
    node_start_replica(n);
}

static void log_waiting(struct node_bootstrap *b)
{
    uint64_t now = cb_clock_monotonic_ns(b->n->clock);
    if (now - b->logged_ns < LOG_EVERY_NS) {
        return;
    }
    b->logged_ns = now;
    for (size_t i = 0; i < b->n_peers; i++) {
        const struct peer *p = &b->peers[i];
        if (p->why[0] != '\0') {
            cb_log(CB_LOG_INFO, "bootstrap.waits", "for=%s at=%s why=\"%s\"", p->member->name,
                   p->member->grpc, p->why);
        }
    }
}

_Noreturn static void refuse(const struct node_bootstrap *b)
{
    const struct peer *p = b->peers;
    const struct node_options *o = b->n->options;
    while (p->word.state != FOUNDING_RUNNING) {
        p++;
    }
    cb_die_for_good(
        "%s is empty, but %s (%s) is part of a running cluster: a node that has lost its "
        "directory has lost its votes, and comes back as a new one: start it with --join %s, and "
        "run 'coolbeans replace %s %s=%s'; for one that never was a member 'coolbeans add' will do",
        o->data_dir, p->member->name, p->member->grpc, p->member->grpc, o->name, o->name,
        o->members[o->self].grpc);
}

static enum founding_step next_step(const struct node_bootstrap *b, uint64_t *identity)
{
    const struct node *n = b->n;
    bool is_prepared = n->phase == NODE_PREPARED;
    struct founding_member others[CB_CLUSTER_NODES_MAX];
    for (size_t i = 0; i < b->n_peers; i++) {
        others[i] = b->peers[i].word;
    }
    const struct founding f = {
        .self = {.state = is_prepared ? FOUNDING_PREPARED : FOUNDING_EMPTY,
                 .identity = is_prepared ? n->founding : 0},
        .names = n->options->cluster,
        .drawn = n->options->self == 0 ? b->drawn : 0,
    };
    return founding_next(&f, others, b->n_peers, identity);
}

static void decide(struct node_bootstrap *b)
{
    uint64_t identity = 0;
    switch (next_step(b, &identity)) {
    case FOUNDING_WAIT:
        log_waiting(b);
        return;
    case FOUNDING_PREPARE:
        node_identity_prepare(b->n, identity);
        decide(b); /* a node that is alone may begin */
        return;
    case FOUNDING_BEGIN:
        finish(b);
        return;
    case FOUNDING_REFUSE:
        refuse(b);
    }
    CB_UNREACHABLE("a step of the first start");
}

/* What it says of the cluster, while it is a member of it. */
static struct founding_member word_of(const struct wire_identify_reply *reply)
{
    static const enum founding_state states[] = {
        [WIRE_IDENTIFY_EMPTY] = FOUNDING_EMPTY,
        [WIRE_IDENTIFY_PREPARED] = FOUNDING_PREPARED,
        [WIRE_IDENTIFY_BOOTSTRAPPED] = FOUNDING_RUNNING,
        [WIRE_IDENTIFY_JOINING] = FOUNDING_UNKNOWN,
    };
    struct founding_member m = {.state = states[reply->state], .is_old = reply->incarnation == 0};
    bool is_prepared = m.state == FOUNDING_PREPARED && !m.is_old;
    m.identity = m.state == FOUNDING_EMPTY ? 0 : is_prepared ? reply->founding : reply->cluster;
    return m;
}

static void take_answer(struct peer *p, const struct wire_identify_reply *reply)
{
    const struct node *n = p->b->n;
    struct founding_member m = word_of(reply);
    bool is_of_list = m.state == FOUNDING_RUNNING && !m.is_old
                          ? n->phase == NODE_EMPTY || reply->cluster == n->founding
                          : reply->cluster == n->options->cluster;
    if (!cb_span_eq(reply->name, cb_span_str(p->member->name)) || reply->id != p->id) {
        snprintf(p->why, sizeof(p->why), "another node answers there: %.*s", (int)reply->name.len,
                 (const char *)reply->name.ptr);
    } else if (m.state == FOUNDING_UNKNOWN) {
        snprintf(p->why, sizeof(p->why), "it was started with --join");
    } else if (!is_of_list && m.state == FOUNDING_RUNNING) {
        snprintf(p->why, sizeof(p->why), "it belongs to the cluster %016" PRIx64, reply->cluster);
    } else if (!is_of_list) {
        snprintf(p->why, sizeof(p->why), "it was started with another --cluster list");
    } else {
        p->word = m;
        p->why[0] = '\0';
    }
}

static void on_answer(void *ctx, const struct rpc_status *status, struct cb_span bytes)
{
    struct peer *p = ctx;
    p->call = NULL;
    if (p->b->n->bootstrap != p->b) {
        return; /* over; the client is being closed */
    }
    struct wire_identify_reply reply;
    p->word = (struct founding_member){.state = FOUNDING_UNKNOWN};
    if (status->code != RPC_OK) {
        snprintf(p->why, sizeof(p->why), "%s", rpc_code_name(status->code));
    } else if (wire_identify_reply_decode(&reply, bytes) != WIRE_OK) {
        snprintf(p->why, sizeof(p->why), "its answer is malformed");
    } else {
        take_answer(p, &reply);
    }
    decide(p->b);
}

static void ask(struct peer *p)
{
    const struct wire_identify_request q = {.cluster = p->b->n->cluster, .id = p->b->n->id};
    struct cb_buf bytes;
    cb_buf_init(&bytes);
    wire_identify_request_encode(&q, &bytes);
    p->call = rpc_client_call(p->client, "/coolbeans.v1.Cluster/Identify", &bytes, ASK_TIMEOUT_NS,
                              on_answer, p);
    cb_buf_fini(&bytes);
}

static void on_timer(uv_timer_t *timer)
{
    struct node_bootstrap *b = timer->data;
    for (size_t i = 0; i < b->n_peers; i++) {
        if (b->peers[i].call == NULL) {
            ask(&b->peers[i]);
        }
    }
    decide(b);
}

void node_bootstrap_start(struct node *n)
{
    struct node_bootstrap *b = cb_calloc(1, sizeof(*b));
    n->bootstrap = b;
    b->n = n;
    b->drawn = node_draw();
    b->logged_ns = cb_clock_monotonic_ns(n->clock);
    for (size_t i = 0; i < n->n_members; i++) {
        if (n->members[i].id == n->id) {
            continue;
        }
        struct peer *p = &b->peers[b->n_peers++];
        p->b = b;
        p->member = &n->members[i];
        p->id = n->members[i].id;
        const struct rpc_client_config config = {.target = p->member->grpc};
        p->client = rpc_client_create(n->rpc, &config);
        snprintf(p->why, sizeof(p->why), "it has not answered yet");
    }
    CB_ASSERT(uv_timer_init(&n->loop, &b->timer) == 0);
    b->timer.data = b;
    CB_ASSERT(uv_timer_start(&b->timer, on_timer, 0, ASK_EVERY_MS) == 0);
}
