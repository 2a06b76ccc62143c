/* Measures how long requests wait in the leader, whatever holds them back. One sample runs at a
 * time: it covers everything that was queued or in flight when it began. */
#include "common/base/cb_math.h"
#include "node/proposer/prop_internal.h"

static uint64_t queued_bytes(const struct proposer *p)
{
    uint64_t sum = 0;
    CB_LIST_FOREACH(it, &p->queued)
    {
        sum += cb_buf_len(&CB_CONTAINER(it, struct prop_session, queued)->items);
    }
    return sum;
}

void prop_delay_taken(struct proposer *p, size_t bytes)
{
    if (p->delay.queued_bytes > 0) {
        p->delay.queued_bytes = cb_excess(p->delay.queued_bytes, bytes);
        p->delay.batch = p->batch + 1;
    }
}

void prop_delay_update(struct proposer *p, bool needs_entry, uint64_t now_ns)
{
    struct prop_delay *d = &p->delay;
    bool is_proposed = d->queued_bytes == 0 || cb_list_is_empty(&p->queued);
    if (!needs_entry && p->n_flights == 0) {
        *d = (struct prop_delay){0};
    } else if (d->batch == 0 || (is_proposed && d->batch <= p->applied_batch)) {
        *d = (struct prop_delay){.previous_ns = d->batch != 0 ? now_ns - d->since_ns : 0,
                                 .since_ns = now_ns,
                                 .queued_bytes = queued_bytes(p),
                                 .batch = p->batch + needs_entry};
    }
}

uint64_t proposer_delay_ns(const struct proposer *p)
{
    const struct prop_delay *d = &p->delay;
    return d->batch == 0 ? 0 : cb_max(d->previous_ns, prop_boottime(p) - d->since_ns);
}
