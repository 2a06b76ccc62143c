#include "node/jsm/index/grants.h"

#include "common/base/cb_math.h"
#include "node/jsm/jsm.h"

#define BUCKETS_PER_PERIOD (JSM_RATE_BUCKETS - 2)

void jsm_grants_add(struct jsm_grants *g, uint64_t now_ns, uint64_t period_ns, uint64_t stamp_ns)
{
    /* The period may have been longer for the earlier buckets, which must end first. */
    stamp_ns = cb_max(stamp_ns, g->n > 0 ? g->buckets[g->n - 1].stamp_ns : 0);
    if (g->n == 0 ||
        (g->n < JSM_RATE_BUCKETS && now_ns - g->opened_ns >= period_ns / BUCKETS_PER_PERIOD)) {
        g->buckets[g->n++].count = 0;
        g->opened_ns = now_ns;
    }
    g->buckets[g->n - 1].stamp_ns = stamp_ns;
    g->buckets[g->n - 1].count++;
    g->sum++;
}

/* An empty bucket stays. Otherwise the next grant could join an earlier one, and so postpone it. */
bool jsm_grants_refund(struct jsm_grants *g, uint64_t stamp_ns)
{
    for (uint32_t i = 0; i < g->n; i++) {
        if (g->buckets[i].stamp_ns >= stamp_ns && g->buckets[i].count > 0) {
            g->buckets[i].count--;
            g->sum--;
            return true;
        }
    }
    return false;
}

void jsm_grants_free(struct jsm_grants *g, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        g->sum -= g->buckets[i].count;
    }
    g->n -= n;
    memmove(&g->buckets[0], &g->buckets[n], g->n * sizeof(g->buckets[0]));
}

void jsm_grants_encode(const struct jsm_grants *g, struct cb_buf *out)
{
    cb_put_varint(out, g->opened_ns);
    cb_put_varint(out, g->n);
    for (uint32_t i = 0; i < g->n; i++) {
        cb_put_varint(out, g->buckets[i].stamp_ns);
        cb_put_varint(out, g->buckets[i].count);
    }
}

void jsm_grants_decode(struct jsm_grants *g, struct cb_reader *r)
{
    g->opened_ns = cb_get_varint(r);
    g->n = (uint32_t)cb_get_varint_max(r, JSM_RATE_BUCKETS);
    for (uint32_t i = 0; i < g->n; i++) {
        g->buckets[i].stamp_ns = cb_get_varint_max(r, JSM_NEVER - 1);
        g->buckets[i].count = cb_get_varint_max(r, UINT64_MAX / JSM_RATE_BUCKETS);
        g->sum += g->buckets[i].count;
    }
}
