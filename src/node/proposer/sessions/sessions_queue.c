/* The queues of items that wait for an entry, and how long they wait. */
#include "common/base/cb_bytes.h"
#include "node/proposer/sessions/sessions_internal.h"

#define ITEM_PREFIX 4u /* u32 length */
/* A queue that was long returns its memory once it uses only this part of it. Under load it may
 * never become empty. */
#define QUEUE_SPARSE 4
#define QUEUE_KEEP (16 * CB_KIB)

void sessions_queue_push(struct sessions *all, struct item_queue *q, const struct jsm_item *item)
{
    size_t before = cb_buf_len(&q->items);
    cb_put_u32(&q->items, 0);
    entry_item_encode(&q->items, item);
    uint64_t len = cb_buf_len(&q->items) - before - ITEM_PREFIX;
    cb_store_le(q->items.base + q->items.start + before, len, ITEM_PREFIX);
    q->pushed_bytes += ITEM_PREFIX + len;
    if (!cb_list_is_linked(&q->link)) {
        cb_list_push_back(&all->queues, &q->link);
    }
}

struct cb_span sessions_queue_head(const struct item_queue *q)
{
    struct cb_reader r;
    cb_reader_init(&r, cb_buf_span(&q->items));
    size_t len = cb_get_u32(&r);
    CB_ASSERT(!r.failed && (size_t)(r.end - r.p) >= len);
    return cb_span(r.p, len);
}

void sessions_queue_pop(struct sessions *all, struct item_queue *q, const struct draft *d)
{
    size_t bytes = ITEM_PREFIX + sessions_queue_head(q).len;
    cb_buf_consume(&q->items, bytes);
    if (cb_buf_len(&q->items) == 0) {
        cb_list_remove(&q->link);
    }
    if (q->items.cap > QUEUE_KEEP && cb_buf_len(&q->items) < q->items.cap / QUEUE_SPARSE) {
        struct cb_buf sparse = cb_buf_take(&q->items);
        cb_buf_append(&q->items, cb_buf_span(&sparse).ptr, cb_buf_len(&sparse));
        cb_buf_fini(&sparse);
    }
    if (all->delay.queued_bytes > 0) {
        all->delay.queued_bytes = cb_excess(all->delay.queued_bytes, bytes);
        all->delay.batch = d->batch;
    }
}

size_t sessions_queued_bytes(const struct prop_session *s)
{
    return cb_buf_len(&s->queue.items);
}

/* Returns the bytes in all queues, but stops counting at `enough`. */
static uint64_t total_bytes(const struct sessions *all, uint64_t enough)
{
    uint64_t sum = 0;
    for (struct cb_list *it = all->queues.next; it != &all->queues && sum < enough; it = it->next) {
        sum += cb_buf_len(&CB_CONTAINER(it, struct item_queue, link)->items);
    }
    return sum;
}

bool sessions_have_queued(const struct sessions *all, uint64_t bytes)
{
    return total_bytes(all, bytes) >= bytes;
}

void sessions_sample_delay(struct sessions *all, bool needs_entry, uint64_t now_ns)
{
    struct sessions_delay *d = &all->delay;
    bool is_proposed = d->queued_bytes == 0 || cb_list_is_empty(&all->queues);
    if (!needs_entry && pipeline_bytes(all->pipeline) == 0) {
        *d = (struct sessions_delay){0};
    } else if (d->batch == 0 || (is_proposed && pipeline_is_applied(all->pipeline, d->batch))) {
        *d = (struct sessions_delay){.previous_ns = d->batch != 0 ? now_ns - d->since_ns : 0,
                                     .since_ns = now_ns,
                                     .queued_bytes = total_bytes(all, UINT64_MAX),
                                     .batch = pipeline_next_batch(all->pipeline) - !needs_entry};
    }
}

uint64_t sessions_delay_ns(const struct sessions *all)
{
    const struct sessions_delay *d = &all->delay;
    return d->batch == 0 ? 0 : cb_max(d->previous_ns, prop_now_ns(all->ctx) - d->since_ns);
}
