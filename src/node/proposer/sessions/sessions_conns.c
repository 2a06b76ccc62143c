/* Counts the connections that have made no request, such as a load balancer's. The log does not
 * know them, so their proxies report them. A report is as of the proxy's last request, and the
 * previous report holds until that request is applied. */
#include "node/proposer/sessions/sessions_internal.h"

/* Limits the reports of one proxy that wait for their requests. */
#define REPORTS_MAX 1024u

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

static void drop_outdated(struct prop_session *s)
{
    const struct jsm_session *applied = jsm_session_get(s->all->ctx->machine, s->view.id);
    while (applied != NULL && count(s) > 1 &&
           get(s, 1).after <= jsm_session_last_request(applied)) {
        cb_buf_consume(&s->conns, sizeof(struct wire_conns));
    }
}

void sessions_report_conns(struct prop_session *s, const struct wire_conns *report)
{
    size_t n = count(s);
    if (n > 0 && (n == REPORTS_MAX || get(s, n - 1).after >= report->after)) {
        memcpy(s->conns.base + s->conns.end - sizeof(*report), report, sizeof(*report));
    } else {
        cb_buf_append(&s->conns, report, sizeof(*report));
    }
    drop_outdated(s);
}

struct wire_conns sessions_unlogged_conns(struct sessions *all)
{
    struct wire_conns sum = {0};
    CB_LIST_FOREACH(it, &all->list)
    {
        struct prop_session *s = CB_CONTAINER(it, struct prop_session, link);
        drop_outdated(s);
        if (count(s) > 0) {
            const struct wire_conns c = get(s, 0);
            sum.unopened += c.unopened;
            sum.passed += c.passed;
            sum.workers += c.workers;
        }
    }
    return sum;
}
