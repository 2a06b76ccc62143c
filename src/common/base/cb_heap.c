#include "common/base/cb_heap.h"

#include "common/base/cb_assert.h"

/* Arrays shrink when three quarters are unused, down to this. */
#define HEAP_CAP_MIN 8u
/* Most heaps of a tube or a unique key never hold more. */
#define HEAP_CAP_FIRST 2u
#define CACHE_LINE 64

void cb_heap_init(struct cb_heap *h, cb_heap_less_fn less, struct cb_account *account)
{
    *h = (struct cb_heap){.less = less, .account = account};
}

static void set_capacity(struct cb_heap *h, uint32_t cap)
{
    h->nodes = cb_account_realloc(h->account, h->nodes, h->cap * sizeof(*h->nodes),
                                  cap * sizeof(*h->nodes));
    h->cap = cap;
}

void cb_heap_fini(struct cb_heap *h)
{
    set_capacity(h, 0);
    h->len = 0;
}

static void place(struct cb_heap *h, uint32_t pos, struct cb_heap_node *n)
{
    h->nodes[pos] = n;
    n->pos = pos;
}

static void sift_up(struct cb_heap *h, uint32_t pos)
{
    struct cb_heap_node *n = h->nodes[pos];
    while (pos > 0) {
        uint32_t parent = (pos - 1) / 2;
        if (!h->less(n, h->nodes[parent])) {
            break;
        }
        place(h, pos, h->nodes[parent]);
        pos = parent;
    }
    place(h, pos, n);
}

static void sift_down(struct cb_heap *h, uint32_t pos)
{
    struct cb_heap_node *n = h->nodes[pos];
    for (;;) {
        uint32_t child = 2 * pos + 1;
        if (child >= h->len) {
            break;
        }
        if (child + 1 < h->len && h->less(h->nodes[child + 1], h->nodes[child])) {
            child++;
        }
        if (!h->less(h->nodes[child], n)) {
            break;
        }
        place(h, pos, h->nodes[child]);
        pos = child;
    }
    place(h, pos, n);
}

/* In a large heap each comparison misses the cache, so this loads the eight grandchildren of
 * `child` and its sibling. A key is mostly in the node's cache line or in the one before. */
static void prefetch_below(const struct cb_heap *h, uint32_t child)
{
    uint64_t first = UINT64_C(4) * child + 3;
    for (uint64_t i = first; i < first + 8 && i < h->len; i++) {
        __builtin_prefetch(h->nodes[i]);
        __builtin_prefetch((const char *)h->nodes[i] - CACHE_LINE);
    }
    __asm__ volatile(""); /* gcc drops the calls of a function that only prefetches */
}

/* Fills the gap at `pos` with the lesser child, and so on; returns the leaf where the gap ends. The
 * last node nearly always belongs there, so this compares half as often as sifting it down. */
static uint32_t sink_gap(struct cb_heap *h, uint32_t pos)
{
    for (uint32_t child = 2 * pos + 1; child < h->len; child = 2 * pos + 1) {
        prefetch_below(h, child);
        child += child + 1 < h->len && h->less(h->nodes[child + 1], h->nodes[child]);
        place(h, pos, h->nodes[child]);
        pos = child;
    }
    return pos;
}

void cb_heap_insert(struct cb_heap *h, struct cb_heap_node *n)
{
    CB_ASSERT(!cb_heap_node_is_in(n));
    CB_ASSERT(h->len < CB_HEAP_NONE / 2);
    if (h->len == h->cap) {
        set_capacity(h, h->cap == 0 ? HEAP_CAP_FIRST : h->cap * 2);
    }
    place(h, h->len, n);
    h->len++;
    sift_up(h, n->pos);
}

void cb_heap_remove(struct cb_heap *h, struct cb_heap_node *n)
{
    CB_ASSERT(n->pos < h->len && h->nodes[n->pos] == n);
    uint32_t pos = n->pos;
    h->len--;
    if (pos != h->len) {
        pos = sink_gap(h, pos);
        place(h, pos, h->nodes[h->len]);
        sift_up(h, pos);
    }
    n->pos = CB_HEAP_NONE;
    if (h->cap > HEAP_CAP_MIN && h->len < h->cap / 4) {
        set_capacity(h, h->cap / 2);
    }
}

void cb_heap_update(struct cb_heap *h, struct cb_heap_node *n)
{
    CB_ASSERT(n->pos < h->len && h->nodes[n->pos] == n);
    sift_up(h, n->pos);
    sift_down(h, n->pos);
}

void cb_heap_rebuild(struct cb_heap *h)
{
    for (uint32_t pos = h->len / 2; pos-- > 0;) {
        sift_down(h, pos);
    }
}
