#include "node/jsm/index/catalog.h"

#include "node/jsm/queue/job.h"

/* Two neighbours with so few jobs each become one, so that old jobs do not keep a block apiece. */
#define SPARSE (JSM_BLOCK_SLOTS / 2)

void jsm_catalog_init(struct jsm_catalog *c, struct cb_account *memory)
{
    c->memory = memory;
    cb_list_init(&c->blocks);
    c->root = NULL;
    c->last_id = 0;
}

/* ---- the search tree ---- */

/* Dead letters and redriven jobs enter a tube anywhere in its order of ids. A block's first_id may
 * change while it is in the tree, because the order of the blocks stays the same. */

static struct jsm_block **toward(struct jsm_block *from, const struct jsm_block *s)
{
    return s->first_id < from->first_id ? &from->lower : &from->higher;
}

static void tree_insert(struct jsm_catalog *c, struct jsm_block *s)
{
    struct jsm_block **at = &c->root;
    s->priority = cb_hash_u64(s->first_id);
    while (*at != NULL && (*at)->priority > s->priority) {
        at = toward(*at, s);
    }
    /* Splits the subtree into the children of `s`. */
    struct jsm_block **lower = &s->lower;
    struct jsm_block **higher = &s->higher;
    for (struct jsm_block *next = *at; next != NULL; next = *toward(next, s)) {
        if (next->first_id < s->first_id) {
            *lower = next;
            lower = &next->higher;
        } else {
            *higher = next;
            higher = &next->lower;
        }
    }
    *lower = *higher = NULL;
    *at = s;
}

static void tree_remove(struct jsm_catalog *c, const struct jsm_block *s)
{
    struct jsm_block **at = &c->root;
    while (*at != s) {
        CB_ASSERT(*at != NULL);
        at = toward(*at, s);
    }
    /* Merges its children. */
    struct jsm_block *lower = s->lower;
    struct jsm_block *higher = s->higher;
    while (lower != NULL && higher != NULL) {
        if (lower->priority > higher->priority) {
            *at = lower;
            at = &lower->higher;
            lower = lower->higher;
        } else {
            *at = higher;
            at = &higher->lower;
            higher = higher->lower;
        }
    }
    *at = lower != NULL ? lower : higher;
}

struct jsm_block *jsm_catalog_seek(const struct jsm_catalog *c, uint64_t id)
{
    struct jsm_block *found = jsm_catalog_block(c, c->blocks.next);
    for (struct jsm_block *s = c->root; s != NULL; s = s->first_id <= id ? s->higher : s->lower) {
        found = s->first_id <= id ? s : found;
    }
    return found;
}

/* ---- blocks ---- */

static void free_block(struct jsm_catalog *c, struct jsm_block *s)
{
    tree_remove(c, s);
    cb_list_remove(&s->link);
    cb_account_free(c->memory, s, sizeof(*s));
}

void jsm_catalog_fini(struct jsm_catalog *c)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &c->blocks)
    {
        cb_account_free(c->memory, CB_CONTAINER(it, struct jsm_block, link),
                        sizeof(struct jsm_block));
    }
}

void jsm_catalog_set_state(struct jsm_job *j, uint8_t state)
{
    uint64_t bit = UINT64_C(1) << j->slot;
    if (j->stored_state != 0) {
        j->block->in_state[j->stored_state - 1] &= ~bit;
    }
    if (state != 0) {
        j->block->in_state[state - 1] |= bit;
    }
    j->stored_state = state;
}

static void make_blank(struct jsm_block *s)
{
    s->n_used = s->n_jobs = 0;
    memset(s->in_state, 0, sizeof(s->in_state));
}

static void append(struct jsm_block *s, struct jsm_job *j)
{
    j->block = s;
    j->slot = s->n_used++;
    s->jobs[j->slot] = j;
    s->n_jobs++;
    jsm_catalog_set_state(j, j->stored_state);
}

static void append_all(struct jsm_block *s, struct jsm_job *const *jobs, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        if (jobs[i] != NULL) {
            append(s, jobs[i]);
        }
    }
}

/* Joins the block at `link` with the one after it while both are sparse. The last block is left
 * alone: it is still being filled. */
static void join_sparse(struct jsm_catalog *c, struct cb_list *link)
{
    struct jsm_block *s = jsm_catalog_block(c, link);
    while (s != NULL && s->n_jobs <= SPARSE) {
        struct jsm_block *next = jsm_catalog_block(c, link->next);
        if (next == NULL || next->n_jobs > SPARSE || &next->link == c->blocks.prev) {
            return;
        }
        unsigned n_used = s->n_used;
        make_blank(s);
        append_all(s, s->jobs, n_used); /* closes the holes */
        append_all(s, next->jobs, next->n_used);
        free_block(c, next);
    }
}

static struct jsm_block *add_block(struct jsm_catalog *c, struct cb_list *after, uint64_t first_id)
{
    struct jsm_block *s = cb_account_malloc(c->memory, sizeof(*s));
    s->first_id = first_id;
    make_blank(s);
    cb_list_push_front(after, &s->link);
    tree_insert(c, s);
    return s;
}

/* Rewrites the block with `j` in its place, and splits it if it is full. */
static void insert(struct jsm_catalog *c, struct jsm_block *s, struct jsm_job *j)
{
    struct jsm_job *jobs[JSM_BLOCK_SLOTS + 1];
    unsigned n = 0;
    for (unsigned i = 0; i < s->n_used; i++) {
        if (s->jobs[i] != NULL) {
            jobs[n++] = s->jobs[i];
        }
    }
    unsigned at = n++;
    for (; at > 0 && jobs[at - 1]->id > j->id; at--) {
        jobs[at] = jobs[at - 1];
    }
    jobs[at] = j;
    unsigned n_kept = n > JSM_BLOCK_SLOTS ? n / 2 : n;
    s->first_id = jobs[0]->id;
    make_blank(s);
    append_all(s, jobs, n_kept);
    if (n_kept < n) {
        append_all(add_block(c, &s->link, jobs[n_kept]->id), jobs + n_kept, n - n_kept);
    }
}

void jsm_catalog_add(struct jsm_catalog *c, struct jsm_job *j)
{
    CB_ASSERT(j->stored_state == 0);
    struct jsm_block *last = jsm_catalog_block(c, c->blocks.prev);
    if (last != NULL && j->id <= c->last_id) {
        insert(c, jsm_catalog_seek(c, j->id), j);
        return;
    }
    c->last_id = j->id;
    if (last != NULL && last->n_used < JSM_BLOCK_SLOTS) {
        append(last, j);
        return;
    }
    append(add_block(c, c->blocks.prev, j->id), j);
    if (last != NULL) {
        join_sparse(c, last->link.prev);
    }
}

void jsm_catalog_remove(struct jsm_catalog *c, struct jsm_job *j)
{
    struct jsm_block *s = j->block;
    struct cb_list *before = s->link.prev;
    CB_ASSERT(j->stored_state == 0 && s->jobs[j->slot] == j);
    s->jobs[j->slot] = NULL;
    s->n_jobs--;
    if (s->n_jobs == 0) {
        free_block(c, s);
        join_sparse(c, before);
    } else if (s->n_jobs == SPARSE) {
        join_sparse(c, &s->link);
        join_sparse(c, before);
    }
}
