#include "proxy/migrate/migrate_relay.h"

#include <poll.h>

#include "common/base/cb_mem.h"
#include "proxy/migrate/migrate_internal.h"
#include "proxy/protocol/bs_parse.h"

typedef bool serve_fn(struct migrate_relay *r, const struct bs_command *c);

/* Returns NULL for a command that goes to the cluster unchanged. */
static serve_fn *route(const struct bs_command *c)
{
    static serve_fn *const routes[BS_OP_COUNT] = {
        [BS_OP_RESERVE] = migrate_serve_reserve,
        [BS_OP_RESERVE_WITH_TIMEOUT] = migrate_serve_reserve,
        [BS_OP_PEEK] = migrate_serve_by_id,
        [BS_OP_RESERVE_JOB] = migrate_serve_by_id,
        [BS_OP_DELETE] = migrate_serve_by_id,
        [BS_OP_DELETE_IF] = migrate_serve_by_id,
        [BS_OP_RELEASE] = migrate_serve_by_id,
        [BS_OP_BURY] = migrate_serve_by_id,
        [BS_OP_BURY_IF] = migrate_serve_by_id,
        [BS_OP_KICK_JOB] = migrate_serve_by_id,
        [BS_OP_MOVE] = migrate_serve_by_id,
        [BS_OP_TOUCH] = migrate_serve_by_id,
        [BS_OP_STATS_JOB] = migrate_serve_by_id,
        [BS_OP_PEEK_READY] = migrate_serve_peek,
        [BS_OP_PEEK_DELAYED] = migrate_serve_peek,
        [BS_OP_PEEK_BURIED] = migrate_serve_peek,
        [BS_OP_KICK] = migrate_serve_kick,
        [BS_OP_KICK_IF] = migrate_serve_kick,
        [BS_OP_PAUSE_TUBE] = migrate_serve_pause,
        [BS_OP_PAUSE_KEPT] = migrate_serve_pause,
        [BS_OP_STATS] = migrate_serve_merged,
        [BS_OP_STATS_TUBE] = migrate_serve_merged,
        [BS_OP_LIST_TUBES] = migrate_serve_merged,
    };
    return routes[c->op];
}

/* Sends the batch, and passes its replies on. A batch has the commands of one read from the client,
 * so their replies fit into the buffers while it is still being sent. */
static bool flush(struct migrate_relay *r)
{
    struct cb_buf replies = CB_BUF_NULL;
    bool ok = beanstalk_send(&r->cluster, cb_buf_span(&r->batch));
    cb_buf_fini(&r->batch);
    for (; ok && r->n_batched > 0 && (ok = beanstalk_read(&r->cluster)); r->n_batched--) {
        cb_buf_append(&replies, r->cluster.reply.ptr, r->cluster.reply.len);
        if (beanstalk_said(&r->cluster, "INSERTED")) {
            r->last_cluster_id = beanstalk_number(&r->cluster);
        }
    }
    ok = migrate_reply(r, cb_buf_span(&replies)) && ok;
    cb_buf_fini(&replies);
    return ok;
}

static void add_to_batch(struct migrate_relay *r)
{
    cb_buf_append(&r->batch, cb_buf_span(&r->command).ptr, cb_buf_len(&r->command));
    cb_buf_clear(&r->command);
}

static bool serve(struct migrate_relay *r, enum bs_parse_result parsed, const struct bs_command *c)
{
    serve_fn *serve_specially = parsed == BS_PARSE_COMMAND ? route(c) : NULL;
    if (serve_specially != NULL) {
        bool ok = flush(r) && !migrate_has_lost_old(r) && serve_specially(r, c);
        cb_buf_clear(&r->command);
        return ok;
    }
    r->has_copied_watches = r->has_copied_watches && c->op != BS_OP_WATCH && c->op != BS_OP_IGNORE;
    r->is_tool = r->is_tool || c->op == BS_OP_CLUSTER || c->op == BS_OP_NAMESPACE;
    add_to_batch(r);
    r->n_batched++;
    /* The cluster closes the connection at a quit, and a list of tubes can be long. */
    return (c->op != BS_OP_QUIT && c->op != BS_OP_LIST_TUBES_WATCHED) || flush(r);
}

static bool receive(struct migrate_relay *r)
{
    if (!flush(r) || !migrate_await_client(r, POLLIN)) {
        return false;
    }
    struct pollfd client = {.fd = r->client.fd, .events = POLLIN};
    return poll(&client, 1, 0) > 0 && beanstalk_receive(&r->client);
}

static bool step(struct migrate_relay *r, struct bs_parser *parser)
{
    struct cb_span in = cb_buf_span(&r->client.in);
    if (in.len == 0) {
        return receive(r);
    }
    struct bs_command c = {0};
    size_t used;
    /* The limit decides whether the body after a malformed put line is skipped. */
    bs_parser_set_job_size_max(parser, r->shared->job_size_max);
    enum bs_parse_result parsed = bs_parse(parser, in, &used, &c);
    cb_buf_fini(&c.body);
    cb_buf_append(&r->command, in.ptr, used);
    cb_buf_consume(&r->client.in, used); /* c.tube stays valid until the next receive */
    r->is_in_command = parsed != BS_PARSE_COMMAND && parsed != BS_PARSE_ERROR;
    if (!r->is_in_command) {
        return serve(r, parsed, &c);
    }
    if (cb_buf_len(&r->command) > CB_LINE_MAX) { /* part of a put, or of an overlong line */
        add_to_batch(r);
    }
    return true;
}

void migrate_relay_run(struct migrate_relay *r)
{
    struct bs_parser parser;
    bs_parser_init(&parser, 0);
    r->group = &r->own_group;
    while (step(r, &parser)) {
    }
    bs_parser_fini(&parser);
    cb_buf_fini(&r->command);
    cb_buf_fini(&r->batch);
    cb_free(r->held_in_cluster.ids);
    cb_free(r->held_on_old.ids);
    beanstalk_close(&r->old);
    beanstalk_close(&r->cluster);
    beanstalk_close(&r->client);
}
