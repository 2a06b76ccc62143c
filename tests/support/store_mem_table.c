#include "support/store_mem_table.h"

#include <search.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_mem.h"
#include "node/store/store_meta.h"

static struct mem_blob copy_of(struct cb_span s)
{
    return (struct mem_blob){.ptr = cb_memdup(s.ptr, s.len), .len = s.len};
}

/* Only for a search, which changes nothing. */
static struct mem_blob blob_of(struct cb_span s)
{
    return (struct mem_blob){.ptr = (uint8_t *)(uintptr_t)s.ptr, .len = s.len};
}

/* The arguments begin with a key. */
static int compare(const void *left, const void *right)
{
    const struct mem_blob *a = left;
    const struct mem_blob *b = right;
    int order = memcmp(a->ptr, b->ptr, a->len < b->len ? a->len : b->len);
    return order != 0 ? order : (a->len > b->len) - (a->len < b->len);
}

struct mem_record *mem_table_find(const struct mem_table *t, struct cb_span key)
{
    const struct mem_blob blob = blob_of(key);
    struct mem_record *const *found = tfind(&blob, &t->root, compare);
    return found != NULL ? *found : NULL;
}

void mem_table_put(struct mem_table *t, struct cb_span key, struct cb_span value)
{
    struct mem_record *r = mem_table_find(t, key);
    if (r == NULL) {
        r = cb_calloc(1, sizeof *r);
        r->key = copy_of(key);
        CB_ASSERT(tsearch(r, &t->root, compare) != NULL);
        t->bytes += key.len;
        t->n++;
    }
    cb_free(r->value.ptr);
    t->bytes = t->bytes - r->value.len + value.len;
    r->value = copy_of(value);
    t->sum -= r->checksum;
    r->checksum = store_record_checksum(key, value);
    t->sum += r->checksum;
}

static void destroy(void *record)
{
    struct mem_record *r = record;
    cb_free(r->key.ptr);
    cb_free(r->value.ptr);
    cb_free(r);
}

void mem_table_del(struct mem_table *t, struct cb_span key)
{
    struct mem_record *r = mem_table_find(t, key);
    if (r == NULL) {
        return;
    }
    (void)tdelete(r, &t->root, compare);
    t->sum -= r->checksum;
    t->bytes -= r->key.len + r->value.len;
    t->n--;
    destroy(r);
}

void mem_table_fini(struct mem_table *t)
{
    tdestroy(t->root, destroy);
    *t = (struct mem_table){0};
}

bool mem_table_add_last(struct mem_table *t, struct cb_span key, struct cb_span value)
{
    const struct mem_blob blob = blob_of(key);
    bool is_next = t->n == 0 || compare(t->last, &blob) < 0;
    if (is_next) {
        mem_table_put(t, key, value);
        t->last = mem_table_find(t, key);
    }
    return is_next;
}

struct walk {
    mem_record_fn fn;
    void *data;
    bool is_stopped;
};

static void visit(const void *node, VISIT which, void *data)
{
    struct walk *w = data;
    const struct mem_record *r = *(struct mem_record *const *)node;
    if ((which == postorder || which == leaf) && !w->is_stopped) { /* between its subtrees */
        w->is_stopped = !w->fn(w->data, mem_span(r->key), mem_span(r->value));
    }
}

bool mem_table_each(const struct mem_table *t, mem_record_fn fn, void *data)
{
    struct walk w = {fn, data, false};
    twalk_r(t->root, visit, &w);
    return !w.is_stopped;
}
