/* Reports the feature level to the proxies, and keeps forbidden operations out of the log. */
#include "node/proposer/prop_internal.h"

static bool has_same_members(const struct wire_levels *a, const struct wire_levels *b)
{
    bool is_same = a->n_members == b->n_members;
    for (uint32_t i = 0; is_same && i < a->n_members; i++) {
        is_same = a->members[i].max == b->members[i].max &&
                  strcmp(a->members[i].name, b->members[i].name) == 0;
    }
    return is_same;
}

void proposer_member_levels(struct proposer *p, const struct wire_levels *levels)
{
    if (!has_same_members(&p->levels, levels)) {
        p->levels = *levels;
        p->levels_changes++;
    }
}

/* Uses the applied level: a level that is only proposed can be lost with this leader. */
static void update_cluster_level(struct proposer *p)
{
    uint32_t level = jsm_level(p->machine);
    p->levels_changes += p->levels.cluster != level;
    p->levels.cluster = level;
}

void prop_level_send(struct proposer *p, struct proposer_stream *st)
{
    update_cluster_level(p);
    if (st->levels_sent != p->levels_changes) {
        st->levels_sent = p->levels_changes;
        p->message.has_levels = true;
        p->message.levels = p->levels;
    }
}

enum proposer_call prop_level_check(struct proposer *p, uint32_t level, struct cb_buf *why)
{
    if (level <= jsm_level(p->machine)) {
        return PROPOSER_CALL_TAKEN;
    }
    update_cluster_level(p);
    wire_levels_explain(&p->levels, level, why);
    for (uint32_t i = 0; i < p->levels.n_members; i++) {
        if (p->levels.members[i].max != 0 && p->levels.members[i].max < level) {
            return PROPOSER_CALL_TOO_OLD;
        }
    }
    return PROPOSER_CALL_LATER;
}

bool prop_level_admit(struct proposer *p, struct proposer_stream *st, enum cb_op op)
{
    const struct cb_op_spec *spec = &cb_op_specs[op];
    if (spec->role == CB_ROLE_CLIENT && spec->level <= jsm_level(p->machine)) {
        return true;
    }
    struct cb_buf text = CB_BUF_NULL;
    cb_buf_printf(&text, "%s ", spec->name);
    if (spec->role != CB_ROLE_CLIENT) {
        cb_buf_append_str(&text, "needs the operator role");
    } else {
        (void)prop_level_check(p, spec->level, &text);
    }
    cb_buf_append(&text, "", 1);
    prop_stream_end(p, st, PROPOSER_END_INVALID, (const char *)cb_buf_span(&text).ptr);
    cb_buf_fini(&text);
    return false;
}
