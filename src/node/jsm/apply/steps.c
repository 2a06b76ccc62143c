/* Estimates the work of an item, so that the leader can limit that of an entry. */
#include "node/jsm/features/failure.h"
#include "node/jsm/features/namespace.h"
#include "node/jsm/features/unique.h"
#include "node/jsm/features/window.h"
#include "node/jsm/views/views.h"

/* A kick may first finish a bulk kick of its own size. It also makes the next put of a unique key
 * visit that key's jobs again. */
static uint64_t kick_steps(const struct jsm *m, const struct jsm_conn *c, uint64_t count)
{
    uint64_t n = c != NULL ? cb_min(count, c->used->buried.len + c->used->delayed.len) : 0;
    return n + (m->unique_index->n_crowded > 0 ? CB_DUE_PER_ENTRY_MAX / 4 : 0);
}

/* The leader limits this work at every feature level, also if no entry is charged for it. */
static uint64_t watch_steps(const struct jsm *m, const struct jsm_conn *c)
{
    return c->n_watches / m->limits_max.watches_per_step;
}

/* A new namespace is looked for in all tubes, windows and origins of dead letters. */
static uint64_t opening_steps(const struct jsm *m)
{
    return (uint64_t)m->n_tubes + m->windows->by_size.len + m->failure_index->origins.len;
}

static uint64_t item_steps(const struct jsm *m, const struct jsm_item *item)
{
    const struct cb_command *cmd = &item->command;
    const struct jsm_conn *c = NULL;
    if (item->kind == JSM_ITEM_END_SESSION) {
        const struct jsm_session *s = jsm_session_get(m, item->session);
        return s != NULL ? s->n_held : 0;
    }
    switch ((int)cmd->op) {
    case CB_OP_RESERVE:
    case CB_OP_RESERVE_WITH_TIMEOUT:
    case CB_OP_RESERVE_AHEAD:
    case CB_OP_CONN_HALF_CLOSE:
        c = jsm_read_conn(m, item->session, cmd->conn);
        return c != NULL ? watch_steps(m, c) : 0;
    case CB_OP_CONN_CLOSE:
    case CB_OP_CONN_ABORT:
    case CB_OP_CONN_DROP:
        c = jsm_read_conn(m, item->session, cmd->conn);
        return c != NULL ? c->held.len + JSM_CLOSE_WEIGHT * watch_steps(m, c) : 0;
    case CB_OP_KICK:
    case CB_OP_KICK_IF:
        return kick_steps(m, jsm_read_conn(m, item->session, cmd->conn), cmd->count);
    case CB_OP_SCHEDULES_SET:
        return CB_DUE_PER_ENTRY_MAX / 4; /* it passes over all schedules */
    case CB_OP_SCHEDULE_STEP:
        return CB_DUE_PER_ENTRY_MAX / 512; /* its job is larger than the item */
    case CB_OP_NAMESPACE_OPEN:
    case CB_OP_NAMESPACE_CAPS:
        return jsm_namespace_find(m, cmd->tube) == NULL ? opening_steps(m) : 0;
    case CB_OP_POLICIES_SET:
    case CB_OP_PATTERN_PAUSE:
    case CB_OP_LOAD_PATTERN_PAUSE:
        return m->n_tubes;
    default:
        return 0;
    }
}

uint32_t jsm_read_item_steps(const struct jsm *m, const struct jsm_item *item)
{
    return (uint32_t)cb_min(item_steps(m, item), CB_DUE_PER_ENTRY_MAX);
}
