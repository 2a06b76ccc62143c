/* Connections that the log does not know, since no request of them was ever made: those that only
 * look, and those that come and go, as a load balancer's. Their proxies say how many there are.
 *
 * What a proxy says is as of its last request. Until that is applied the machine does not have the
 * connections that it opened, and what was said before holds. */
#include "node/proposer/prop_internal.h"

/* What one proxy may have told beyond what is applied. */
#define TOLD_MAX 1024u

static size_t count(const struct prop_session *s)
{
    return cb_buf_len(&s->conns) / sizeof(struct wire_conns);
}

static struct wire_conns get(const struct prop_session *s, size_t i)
{
    struct wire_conns c;
    memcpy(&c, s->conns.base + s->conns.start + i * sizeof(c), sizeof(c));
    return c;
}

/* Drops what holds no more. */
static void drop_outdated(const struct proposer *p, struct prop_session *s)
{
    const struct jsm_session *from = jsm_session_get(p->machine, s->id);
    while (from != NULL && count(s) > 1 && get(s, 1).after <= jsm_session_last_request(from)) {
        cb_buf_consume(&s->conns, sizeof(struct wire_conns));
    }
}

void prop_conns_told(struct proposer *p, struct prop_session *s, const struct wire_conns *told)
{
    size_t n = count(s);
    if (n > 0 && (n == TOLD_MAX || get(s, n - 1).after >= told->after)) {
        memcpy(s->conns.base + s->conns.end - sizeof(*told), told, sizeof(*told));
    } else {
        cb_buf_append(&s->conns, told, sizeof(*told));
    }
    drop_outdated(p, s);
}

struct wire_conns prop_conns_sum(struct proposer *p)
{
    struct wire_conns sum = {0};
    CB_LIST_FOREACH(it, &p->sessions)
    {
        struct prop_session *s = CB_CONTAINER(it, struct prop_session, link);
        drop_outdated(p, s);
        if (count(s) > 0) {
            const struct wire_conns c = get(s, 0);
            sum.unopened += c.unopened;
            sum.passed += c.passed;
            sum.workers += c.workers;
        }
    }
    return sum;
}

uint64_t proposer_unlogged_workers(struct proposer *p)
{
    return prop_conns_sum(p).workers;
}
