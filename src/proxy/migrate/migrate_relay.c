/* A function that serves a command returns false when the client's connection is to end. */
#include "proxy/migrate/migrate_relay.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proxy/migrate/migrate_yaml.h"
#include "proxy/protocol/bs_parse.h"

#define TEXT(span) (int)(span).len, (const char *)(span).ptr

/* ---- the old server ---- */

static bool reach_old(struct migrate_relay *r)
{
    if (beanstalk_is_open(&r->old)) {
        return true;
    }
    r->has_told_watches = false;
    return r->connect_old(r->data, &r->old);
}

static bool tell_used(struct migrate_relay *r)
{
    return reach_old(r) && beanstalk_ask(&r->cluster, "list-tube-used") &&
           beanstalk_said(&r->cluster, "USING") &&
           beanstalk_ask(&r->old, "use%s", r->cluster.line + strlen("USING")) &&
           beanstalk_said(&r->old, "USING");
}

static bool
tell_missing(struct beanstalk *old, const char *verb, struct cb_span list, struct cb_span other)
{
    for (struct cb_span name; migrate_yaml_next_missing(&list, other, &name);) {
        if (!beanstalk_ask(old, "%s %.*s", verb, TEXT(name)) || !beanstalk_said(old, "WATCHING")) {
            return false;
        }
    }
    return true;
}

static bool list_watched(struct beanstalk *p)
{
    return beanstalk_ask(p, "list-tubes-watched") && beanstalk_said(p, "OK");
}

static bool tell_watches(struct migrate_relay *r)
{
    if (reach_old(r) && !r->has_told_watches && list_watched(&r->cluster) &&
        list_watched(&r->old)) {
        struct cb_buf had = CB_BUF_NULL;
        cb_buf_append(&had, r->old.body.ptr, r->old.body.len);
        r->has_told_watches = tell_missing(&r->old, "watch", r->cluster.body, cb_buf_span(&had)) &&
                              tell_missing(&r->old, "ignore", cb_buf_span(&had), r->cluster.body);
        cb_buf_fini(&had);
    }
    return r->has_told_watches;
}

/* ---- answers ---- */

static bool forward(const struct migrate_relay *r, struct beanstalk *to)
{
    return beanstalk_send(to, cb_buf_span(&r->command)) && beanstalk_read(to);
}

/* Frees the reply. */
static bool answer(struct migrate_relay *r, struct cb_buf *reply)
{
    bool ok = beanstalk_send(&r->client, cb_buf_span(reply));
    cb_buf_fini(reply);
    return ok;
}

static bool answer_yaml(struct migrate_relay *r, struct cb_buf *yaml)
{
    struct cb_buf reply = CB_BUF_NULL;
    cb_buf_printf(&reply, "OK %zu\r\n", cb_buf_len(yaml));
    cb_buf_append(&reply, cb_buf_span(yaml).ptr, cb_buf_len(yaml));
    cb_buf_append_str(&reply, "\r\n");
    cb_buf_fini(yaml);
    return answer(r, &reply);
}

static bool answer_as_cluster(struct migrate_relay *r)
{
    return beanstalk_send(&r->client, r->cluster.reply);
}

static bool answer_as_old(struct migrate_relay *r)
{
    const struct beanstalk *old = &r->old;
    struct cb_buf reply = CB_BUF_NULL;
    bool is_found = beanstalk_said(old, "FOUND");
    if (!is_found && !beanstalk_said(old, "RESERVED")) {
        return beanstalk_send(&r->client, old->reply);
    }
    cb_buf_printf(&reply, "%s %" PRIu64 " %zu\r\n", is_found ? "FOUND" : "RESERVED",
                  beanstalk_number(old) + MIGRATE_ID_OFFSET, old->body.len);
    cb_buf_append(&reply, old->body.ptr, old->body.len);
    cb_buf_append_str(&reply, "\r\n");
    return answer(r, &reply);
}

/* ---- commands ---- */

static bool serve_by_cluster(struct migrate_relay *r, const struct bs_command *c)
{
    r->has_told_watches = r->has_told_watches && c->op != BS_OP_WATCH && c->op != BS_OP_IGNORE;
    return forward(r, &r->cluster) && answer_as_cluster(r);
}

static bool serve_old_job(struct migrate_relay *r, const struct bs_command *c)
{
    cb_buf_clear(&r->command);
    cb_buf_printf(&r->command, "%.*s %" PRIu64, TEXT(bs_word_name(c->op)),
                  c->id - MIGRATE_ID_OFFSET);
    if (c->op == BS_OP_RELEASE) {
        cb_buf_printf(&r->command, " %u %u", c->pri, c->delay_s);
    } else if (c->op == BS_OP_BURY) {
        cb_buf_printf(&r->command, " %u", c->pri);
    }
    cb_buf_append_str(&r->command, "\r\n");
    if (!reach_old(r) || !forward(r, &r->old)) {
        return false;
    }
    if (!beanstalk_said(&r->old, "OK")) {
        return answer_as_old(r);
    }
    struct cb_buf offset = CB_BUF_NULL;
    struct cb_buf stats = CB_BUF_NULL;
    cb_buf_printf(&offset, "id: %" PRIu64 "\n", MIGRATE_ID_OFFSET);
    migrate_yaml_add(r->old.body, cb_buf_span(&offset), "id", &stats);
    cb_buf_fini(&offset);
    return answer_yaml(r, &stats);
}

/* True when the client has one of `events` before the cluster's side says anything. */
static bool is_client_first(const struct migrate_relay *r, short events)
{
    struct pollfd sides[] = {{.fd = r->client.fd, .events = events},
                             {.fd = r->cluster.fd, .events = POLLIN}};
    return TEMP_FAILURE_RETRY(poll(sides, 2, -1)) > 0 && sides[0].revents != 0;
}

/* For a second, unless `*is_last`. A client that hangs up waits no longer; the cluster is told at
 * once, lest it hand a job to nobody. */
static bool reserve_in_cluster(struct migrate_relay *r, bool *is_last)
{
    const char *line = *is_last ? "reserve-with-timeout 0\r\n" : "reserve-with-timeout 1\r\n";
    if (!beanstalk_send(&r->cluster, cb_span_str(line))) {
        return false;
    }
    if (!*is_last && is_client_first(r, POLLRDHUP)) {
        char next;
        *is_last = true;
        if (cb_buf_len(&r->client.in) == 0 && recv(r->client.fd, &next, 1, MSG_PEEK) <= 0) {
            (void)shutdown(r->cluster.fd, SHUT_WR);
        }
    }
    return beanstalk_read(&r->cluster);
}

/* Waiting at both could win two jobs, and giving one back would count as an attempt. So the worker
 * waits in the cluster, and looks at the old server each second. */
static bool serve_reserve(struct migrate_relay *r, const struct bs_command *c)
{
    for (uint64_t waited_s = 0;; waited_s++) {
        bool has_asked = tell_watches(r) && beanstalk_ask(&r->old, "reserve-with-timeout 0");
        if (has_asked && beanstalk_said(&r->old, "RESERVED")) {
            return answer_as_old(r);
        }
        bool is_soon = has_asked && beanstalk_said(&r->old, "DEADLINE_SOON");
        bool is_last = is_soon || (c->op == BS_OP_RESERVE_WITH_TIMEOUT && waited_s == c->timeout_s);
        if (!reserve_in_cluster(r, &is_last)) {
            return false;
        }
        if (!beanstalk_said(&r->cluster, "TIMED_OUT")) {
            return answer_as_cluster(r);
        }
        if (is_last) {
            return is_soon ? answer_as_old(r) : answer_as_cluster(r);
        }
    }
}

static bool serve_peek(struct migrate_relay *r, const struct bs_command *c)
{
    bool is_old = tell_used(r) && forward(r, &r->old) && beanstalk_said(&r->old, "FOUND");
    return is_old ? answer_as_old(r) : serve_by_cluster(r, c);
}

static bool has_buried(struct beanstalk *p)
{
    return beanstalk_ask(p, "peek-buried") && beanstalk_said(p, "FOUND");
}

/* A server without buried jobs kicks delayed ones, which is right only if the other has none
 * either. */
static bool serve_kick(struct migrate_relay *r, const struct bs_command *c)
{
    if (!tell_used(r)) {
        return serve_by_cluster(r, c);
    }
    struct beanstalk *servers[] = {&r->old, &r->cluster};
    const bool buried[] = {has_buried(&r->old), has_buried(&r->cluster)};
    uint64_t kicked = 0;
    for (size_t i = 0; i < 2 && kicked < c->count; i++) {
        if (!buried[i] && buried[1 - i]) {
            continue;
        }
        if (!beanstalk_ask(servers[i], "kick %" PRIu64, c->count - kicked)) {
            return false;
        }
        kicked += beanstalk_number(servers[i]);
    }
    struct cb_buf reply = CB_BUF_NULL;
    cb_buf_printf(&reply, "KICKED %" PRIu64 "\r\n", kicked);
    return answer(r, &reply);
}

static bool serve_by_both(struct migrate_relay *r, const struct bs_command *c)
{
    if (!reach_old(r) || !forward(r, &r->old)) {
        return serve_by_cluster(r, c);
    }
    if (!forward(r, &r->cluster)) {
        return false;
    }
    if (!beanstalk_said(&r->cluster, "OK") || !beanstalk_said(&r->old, "OK")) {
        return beanstalk_said(&r->cluster, "NOT_FOUND") ? answer_as_old(r) : answer_as_cluster(r);
    }
    struct cb_buf yaml = CB_BUF_NULL;
    migrate_yaml_add(r->cluster.body, r->old.body, "current-jobs-", &yaml);
    for (struct cb_span rest = r->old.body, name;
         migrate_yaml_next_missing(&rest, r->cluster.body, &name);) {
        cb_buf_printf(&yaml, "- %.*s\n", TEXT(name));
    }
    return answer_yaml(r, &yaml);
}

static bool serve(struct migrate_relay *r, const struct bs_command *c)
{
    static bool (*const special[BS_OP_COUNT])(struct migrate_relay *, const struct bs_command *) = {
        [BS_OP_RESERVE] = serve_reserve,    [BS_OP_RESERVE_WITH_TIMEOUT] = serve_reserve,
        [BS_OP_PEEK_READY] = serve_peek,    [BS_OP_PEEK_DELAYED] = serve_peek,
        [BS_OP_PEEK_BURIED] = serve_peek,   [BS_OP_KICK] = serve_kick,
        [BS_OP_STATS] = serve_by_both,      [BS_OP_STATS_TUBE] = serve_by_both,
        [BS_OP_LIST_TUBES] = serve_by_both, [BS_OP_PAUSE_TUBE] = serve_by_both,
    };
    if (c->id > MIGRATE_ID_OFFSET) {
        return serve_old_job(r, c);
    }
    return special[c->op] != NULL ? special[c->op](r, c) : serve_by_cluster(r, c);
}

static bool step(struct migrate_relay *r, struct bs_parser *parser)
{
    struct cb_span in = cb_buf_span(&r->client.in);
    if (in.len == 0) {
        return is_client_first(r, POLLIN) && beanstalk_receive(&r->client);
    }
    struct bs_command c = {0};
    size_t used;
    enum bs_parse_result parsed = bs_parse(parser, in, &used, &c);
    cb_buf_append(&r->command, in.ptr, used);
    cb_buf_consume(&r->client.in, used);
    bool ok;
    if (parsed == BS_PARSE_COMMAND) {
        ok = serve(r, &c);
        cb_buf_fini(&c.body);
    } else if (parsed == BS_PARSE_ERROR) {
        ok = serve_by_cluster(r, &c);
    } else if (cb_buf_len(&r->command) > CB_LINE_MAX) { /* a put, or nonsense */
        ok = beanstalk_send(&r->cluster, cb_buf_span(&r->command));
    } else {
        return true;
    }
    cb_buf_clear(&r->command);
    return ok;
}

void migrate_relay_run(struct migrate_relay *r)
{
    /* To this parser every body is too big, so it only finds the end: the cluster's side judges. */
    struct bs_parser parser;
    bs_parser_init(&parser, 0);
    while (step(r, &parser)) {
    }
    bs_parser_fini(&parser);
    cb_buf_fini(&r->command);
    beanstalk_close(&r->old);
    beanstalk_close(&r->cluster);
    beanstalk_close(&r->client);
}
