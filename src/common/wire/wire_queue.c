#include "common/wire/wire_queue.h"

#include "common/base/cb_mem.h"
#include "common/wire/wire_array.h"
#include "common/wire/wire_table.h"
#include "queue.pb-c.h"

/* ---- who leads ---- */

static enum wire_error check_address(const char *address)
{
    return address[0] == '\0'             ? WIRE_BAD_LENGTH
           : strchr(address, ' ') != NULL ? WIRE_BAD_RANGE
                                          : WIRE_OK;
}

static enum wire_error check_leadership(const void *decoded)
{
    const struct wire_leadership *m = decoded;
    if ((m->members_index == 0) != (m->n_members == 0)) {
        return WIRE_BAD_RANGE;
    }
    enum wire_error e = check_address(m->leader);
    for (uint32_t i = 0; e == WIRE_OK && i < m->n_members; i++) {
        e = check_address(m->members[i]);
    }
    return e;
}

static const struct wire_field leadership_fields[] = {
    [1] = WIRE_FIELD(wire_leadership, term),
    [2] = WIRE_FIELD(wire_leadership, leader),
    [3] = WIRE_FIELD(wire_leadership, members_index),
    [4] = WIRE_LIST(wire_leadership, members, n_members, .table = NULL),
    [5] = WIRE_FIELD(wire_leadership, cluster),
    [6] = WIRE_FIELD(wire_leadership, sender_id),
    [7] = WIRE_FIELD(wire_leadership, leader_id),
};
static const struct wire_table leadership =
    WIRE_TABLE(leadership, leadership_fields, check_leadership);
WIRE_DEFINE_VALUE(wire_leadership, leadership)

/* ---- a session's messages ---- */

static const struct wire_field attached_fields[] = {
    [1] = WIRE_FIELD(wire_attached, session),
    [2] = WIRE_FIELD(wire_attached, last_request),
    [3] = WIRE_FIELD(wire_attached, last_result),
    [4] = WIRE_FIELD(wire_attached, session_timeout_ms),
    [5] = WIRE_FIELD(wire_attached, node),
    [6] = WIRE_FIELD(wire_attached, term),
    [7] = WIRE_FIELD(wire_attached, revision),
    [8] = WIRE_FIELD(wire_attached, cluster),
    [9] = WIRE_FIELD(wire_attached, members_index),
    [10] = WIRE_FIELD(wire_attached, last_message.stream),
    [11] = WIRE_FIELD(wire_attached, last_message.seq),
    [12] = WIRE_FIELD(wire_attached, acked_result),
    [13] = WIRE_FIELD(wire_attached, tag),
};
const struct wire_table wire_attached_table = WIRE_TABLE(attached, attached_fields, NULL);

static const struct wire_field member_level_fields[] = {
    [1] = WIRE_FIELD(wire_member_level, name),
    [2] = WIRE_FIELD(wire_member_level, max),
};
static const struct wire_table member_level = WIRE_TABLE(member_level, member_level_fields, NULL);

static const struct wire_field levels_fields[] = {
    [1] = WIRE_FIELD(wire_levels, cluster),
    [2] = WIRE_LIST(wire_levels, members, n_members, .table = &member_level),
};
const struct wire_table wire_levels_table = WIRE_TABLE(levels, levels_fields, NULL);

void wire_to_node_clear(struct wire_to_node *m)
{
    wire_decode_arena_reset(m->arena);
    m->seq = 0;
    m->has_attach = false;
    m->attach = (struct wire_attach){0};
    m->acked_result = 0;
    m->n_requests = 0;
    m->n_reads = 0;
    m->n_counts = 0;
    m->n_closed = 0;
    m->resent = false;
    m->leaves = false;
    m->tag = 0;
    m->backlog = (struct wire_backlog){0};
    m->has_conns = false;
    m->conns = (struct wire_conns){0};
}

void wire_to_node_fini(struct wire_to_node *m)
{
    wire_decode_arena_destroy(m->arena);
    cb_free(m->requests);
    cb_free(m->reads);
    cb_free(m->counts);
    *m = (struct wire_to_node){0};
}

void wire_to_proxy_clear(struct wire_to_proxy *m)
{
    wire_decode_arena_reset(m->arena);
    m->confirmed_seq = 0;
    m->has_attached = false;
    m->attached = (struct wire_attached){0};
    m->refuses_clients = false;
    m->refused_namespaces = CB_SPAN_NULL;
    m->window = 0;
    m->allowed_bytes = 0;
    m->has_levels = false;
    m->applied_request = 0;
    m->expect = 0;
    m->n_results = 0;
    m->n_reads = 0;
    m->n_tubes = 0;
}

void wire_to_proxy_fini(struct wire_to_proxy *m)
{
    wire_decode_arena_destroy(m->arena);
    cb_free(m->results);
    cb_free(m->reads);
    cb_free(m->tubes);
    *m = (struct wire_to_proxy){0};
}

struct wire_request *wire_to_node_add_request(struct wire_to_node *m)
{
    return WIRE_ARRAY_ADD(m, requests);
}

struct wire_read *wire_to_node_add_read(struct wire_to_node *m)
{
    return WIRE_ARRAY_ADD(m, reads);
}

struct wire_count *wire_to_node_add_count(struct wire_to_node *m)
{
    return WIRE_ARRAY_ADD(m, counts);
}

struct wire_result *wire_to_proxy_add_result(struct wire_to_proxy *m)
{
    return WIRE_ARRAY_ADD(m, results);
}

struct wire_read_result *wire_to_proxy_add_read(struct wire_to_proxy *m)
{
    return WIRE_ARRAY_ADD(m, reads);
}

size_t wire_queue_size_soft(uint32_t items)
{
    return items < CB_BATCH_FEW ? CB_BATCH_SIZE_LARGE : CB_STREAM_MESSAGE_SOFT;
}

void wire_levels_explain(const struct wire_levels *l, uint32_t needed, struct cb_buf *out)
{
    cb_buf_printf(out, "needs feature level %u, but the cluster has level %u; ", needed,
                  l->cluster);
    unsigned n_named = 0;
    for (uint32_t i = 0; i < l->n_members; i++) {
        const struct wire_member_level *m = &l->members[i];
        if (m->max < needed) {
            cb_buf_printf(out, "%s%s%s", n_named++ == 0 ? "upgrade " : ", ", m->name,
                          m->max == 0 ? " (not responding)" : "");
        }
    }
    if (n_named == 0) {
        cb_buf_append_str(out, "the feature level is being raised, retry in a few seconds");
    }
}
