/* The proxy's copy of the tubes that a client uses and watches (ADR 23).
 *
 * With it `use`, `watch` and `ignore` need no log write: the leader gets the new tubes as a note,
 * and the proxy computes the reply. A new leader may have lost the note, so the client's next
 * request is preceded by one that sets the tubes. */
#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_peer.h"
#include "common/base/cb_tube_list.h"
#include "proxy/engine/engine_internal.h"

/* At this limit all lists are forgotten, and each costs one more read. */
#define BUSY_LISTS_MAX 16384

struct cb_span engine_tubes_text(const struct engine_client *c)
{
    return c->tubes.text != NULL ? cb_span(c->tubes.text, c->tubes.len)
                                 : cb_span_str(CB_TUBE_LIST_DEFAULT);
}

void engine_tubes_set(struct engine_client *c, struct cb_span text)
{
    cb_free(c->tubes.text);
    c->tubes.text = cb_memdup(text.ptr, text.len);
    c->tubes.len = (uint32_t)text.len;
}

static struct cb_tube_list list_of(const struct engine_client *c)
{
    struct cb_tube_list list;
    CB_ASSERT(cb_tube_list_parse(engine_tubes_text(c), &list));
    return list;
}

static bool overflows(const struct cb_tube_list *list, const struct bs_command *command)
{
    return command->op == BS_OP_WATCH &&
           cb_tube_list_find(list, command->tube) == CB_TUBE_LIST_WATCHED_MAX;
}

bool engine_tubes_may_grow(const struct engine_client *c, const struct bs_command *command)
{
    return command->op == BS_OP_WATCH && (c->tubes.is_untracked || !engine_tubes_stay(c, command));
}

bool engine_tubes_may_note(const struct engine_client *c, const struct bs_command *command)
{
    /* A note overtakes the requests that wait at the leader, so none may be the client's own. An
     * early delete does not depend on the tubes. */
    bool is_clear = engine_client_is_applied(c) || c->last_request == c->early_delete;
    if (!c->engine->has_notes || c->tubes.is_untracked || !is_clear) {
        return false;
    }
    const struct cb_tube_list list = list_of(c);
    return !overflows(&list, command);
}

bool engine_tubes_stay(const struct engine_client *c, const struct bs_command *command)
{
    const struct cb_tube_list list = list_of(c);
    bool is_watched = cb_tube_list_find(&list, command->tube) < list.n_watched;
    return command->op == BS_OP_USE     ? cb_span_eq(list.used, command->tube)
           : command->op == BS_OP_WATCH ? is_watched
                                        : !is_watched || list.n_watched == 1;
}

struct wire_result engine_tubes_change(struct engine_client *c, const struct bs_command *command)
{
    struct cb_tube_list list = list_of(c);
    uint32_t at = cb_tube_list_find(&list, command->tube);
    if (overflows(&list, command)) {
        c->tubes.is_untracked = true;
        return (struct wire_result){0};
    }
    if (command->op == BS_OP_USE) {
        list.used = command->tube;
    } else if (command->op == BS_OP_WATCH && at == list.n_watched) {
        list.watched[list.n_watched++] = command->tube;
    } else if (command->op == BS_OP_IGNORE && at < list.n_watched) {
        if (list.n_watched == 1) {
            return (struct wire_result){.outcome = WIRE_NOT_IGNORED};
        }
        list.watched[at] = list.watched[--list.n_watched]; /* beanstalkd's order */
    }
    struct cb_buf text = CB_BUF_NULL;
    cb_tube_list_format(&list, &text);
    engine_tubes_set(c, cb_buf_span(&text));
    cb_buf_fini(&text);
    return (struct wire_result){.outcome = command->op == BS_OP_USE ? WIRE_USING : WIRE_WATCHING,
                                .count = list.n_watched};
}

void engine_tubes_list(struct engine_client *c, enum bs_op op)
{
    const struct cb_tube_list list = list_of(c);
    bool is_used = op == BS_OP_LIST_TUBE_USED;
    const struct wire_read_result result = {.found = true,
                                            .tubes = is_used ? &list.used : list.watched,
                                            .n_tubes = is_used ? 1 : list.n_watched};
    engine_count(c->engine, (enum wire_counter)bs_word_counter(op));
    engine_answer_read(c, engine_slot_add(c, ENGINE_SLOT_ANSWERED, op), &result);
}

/* Returns the request that sets these tubes. The first one also names the client, in `peer`. */
static struct cb_command
set_command(struct engine_client *c, struct cb_span tubes, struct cb_buf *peer, struct cb_buf *body)
{
    const struct engine *e = c->engine;
    if (!c->tubes.is_announced) {
        bool adds_host = e->has_level_7 && cb_peer_is_local(c->peer);
        cb_buf_printf(peer, "%s%s%s", c->peer, adds_host ? "@" : "",
                      adds_host ? e->config.host : "");
    }
    c->tubes.is_announced = true;
    cb_buf_append(body, tubes.ptr, tubes.len);
    return (struct cb_command){.op = CB_OP_CONN_SET,
                               .conn = c->conn,
                               .note = cb_span(peer->base, cb_min(cb_buf_len(peer), CB_PEER_MAX))};
}

void engine_tubes_request(struct engine_client *c)
{
    struct cb_buf peer = CB_BUF_NULL, body = CB_BUF_NULL;
    const struct cb_command command = set_command(c, engine_tubes_text(c), &peer, &body);
    (void)engine_request(c, &command, &body);
    cb_buf_fini(&peer);
}

void engine_tubes_replace_open(struct engine_client *c, uint64_t request)
{
    struct cb_buf peer = CB_BUF_NULL, body = CB_BUF_NULL;
    const struct cb_command command =
        set_command(c, cb_span_str(CB_TUBE_LIST_DEFAULT), &peer, &body);
    engine_queue_replace(&c->engine->queue, request, &command, &body);
    cb_buf_fini(&peer);
}

/* ---- whether a poll is likely to get a job ---- */

static uint64_t list_key(const struct engine_client *c)
{
    const struct cb_span text = engine_tubes_text(c);
    const uint8_t *watched = memchr(text.ptr, ' ', text.len);
    return c->tubes.is_untracked ? c->conn
                                 : cb_hash(watched, text.len - (size_t)(watched - text.ptr));
}

bool engine_tubes_are_busy(const struct engine_client *c)
{
    return cb_map_get(&c->engine->busy_lists, list_key(c)) != NULL;
}

void engine_tubes_set_busy(const struct engine_client *c, bool is_busy)
{
    struct cb_map *lists = &c->engine->busy_lists;
    uint64_t key = list_key(c);
    if (!is_busy) {
        (void)cb_map_remove(lists, key);
    } else if (cb_map_get(lists, key) == NULL) {
        if (lists->len == BUSY_LISTS_MAX) {
            cb_map_fini(lists);
            cb_map_init(lists);
        }
        cb_map_put(lists, key, lists);
    }
}
