#include "node/jsm/features/lease.h"

void jsm_lease_init(struct jsm *m)
{
    m->lease = cb_account_calloc(&m->memory.jobs, sizeof(*m->lease));
}

void jsm_lease_fini(struct jsm *m)
{
    cb_account_free(&m->memory.jobs, m->lease, sizeof(*m->lease));
}

struct cb_reply jsm_lease_take(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_lease *l = m->lease;
    bool is_granted = l->until_ns <= m->now_ns || l->token == cmd->token;
    if (is_granted) {
        *l = (struct jsm_lease){.token = cmd->token,
                                .member = cmd->id,
                                .until_ns = jsm_time_add(m->now_ns, jsm_seconds(cmd->delay))};
    }
    return (struct cb_reply){.code = is_granted ? CB_REPLY_DONE : CB_REPLY_REFUSED,
                             .id = l->member,
                             .count = (l->until_ns - m->now_ns + CB_NS_PER_S - 1) / CB_NS_PER_S};
}

uint64_t jsm_read_lease(const struct jsm *m, uint64_t at_ns, uint64_t *member)
{
    *member = m->lease->member;
    return cb_excess(m->lease->until_ns, at_ns);
}
