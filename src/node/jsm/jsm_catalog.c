#include "node/jsm/jsm_catalog.h"

#include "node/jsm/jsm_internal.h"

/* Two neighbours with so few jobs each become one, so that old jobs do not keep a sheet apiece. */
#define SPARSE (JSM_SHEET_SLOTS / 2)

void jsm_catalog_init(struct jsm_catalog *c, struct cb_account *memory)
{
    c->memory = memory;
    cb_list_init(&c->sheets);
    c->root = NULL;
    c->last_id = 0;
}

/* ---- the search tree ---- */

/* Dead letters and redriven jobs enter a tube anywhere in its order of ids. A sheet's first_id may
 * change while it is in the tree, because the order of the sheets stays the same. */

static struct jsm_sheet **toward(struct jsm_sheet *from, const struct jsm_sheet *s)
{
    return s->first_id < from->first_id ? &from->lower : &from->higher;
}

static void tree_insert(struct jsm_catalog *c, struct jsm_sheet *s)
{
    struct jsm_sheet **at = &c->root;
    s->priority = cb_hash_u64(s->first_id);
    while (*at != NULL && (*at)->priority > s->priority) {
        at = toward(*at, s);
    }
    /* Splits the subtree into the children of `s`. */
    struct jsm_sheet **lower = &s->lower;
    struct jsm_sheet **higher = &s->higher;
    for (struct jsm_sheet *next = *at; next != NULL; next = *toward(next, s)) {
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

static void tree_remove(struct jsm_catalog *c, const struct jsm_sheet *s)
{
    struct jsm_sheet **at = &c->root;
    while (*at != s) {
        CB_ASSERT(*at != NULL);
        at = toward(*at, s);
    }
    /* Merges its children. */
    struct jsm_sheet *lower = s->lower;
    struct jsm_sheet *higher = s->higher;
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

struct jsm_sheet *jsm_catalog_seek(const struct jsm_catalog *c, uint64_t id)
{
    struct jsm_sheet *found = jsm_catalog_sheet(c, c->sheets.next);
    for (struct jsm_sheet *s = c->root; s != NULL; s = s->first_id <= id ? s->higher : s->lower) {
        found = s->first_id <= id ? s : found;
    }
    return found;
}

/* ---- sheets ---- */

static void free_sheet(struct jsm_catalog *c, struct jsm_sheet *s)
{
    tree_remove(c, s);
    cb_list_remove(&s->link);
    cb_account_free(c->memory, s, sizeof(*s));
}

void jsm_catalog_fini(struct jsm_catalog *c)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &c->sheets)
    {
        cb_account_free(c->memory, CB_CONTAINER(it, struct jsm_sheet, link),
                        sizeof(struct jsm_sheet));
    }
}

static void set_state(struct jsm_job *j, uint8_t state)
{
    uint64_t bit = UINT64_C(1) << j->slot;
    if (j->state != 0) {
        j->sheet->in_state[j->state - 1] &= ~bit;
    }
    if (state != 0) {
        j->sheet->in_state[state - 1] |= bit;
    }
    j->state = state;
}

void jsm_catalog_set_state(struct jsm_job *j, uint8_t state)
{
    /* Most jobs never fail, and should not pay for the index. */
    if (j->extras != NULL || (j->condition | j->body_condition) != 0 || j->releases > 0 ||
        state == JSM_JOB_BURIED) {
        jsm_failure_index(j, state);
    }
    set_state(j, state);
}

static void make_blank(struct jsm_sheet *s)
{
    s->n_used = s->n_jobs = 0;
    memset(s->in_state, 0, sizeof(s->in_state));
}

static void append(struct jsm_sheet *s, struct jsm_job *j)
{
    j->sheet = s;
    j->slot = s->n_used++;
    s->jobs[j->slot] = j;
    s->n_jobs++;
    set_state(j, j->state);
}

static void append_all(struct jsm_sheet *s, struct jsm_job *const *jobs, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        if (jobs[i] != NULL) {
            append(s, jobs[i]);
        }
    }
}

/* Joins the sheet at `link` with the one after it while both are sparse. The last sheet is left
 * alone: it is still being filled. */
static void join_sparse(struct jsm_catalog *c, struct cb_list *link)
{
    struct jsm_sheet *s = jsm_catalog_sheet(c, link);
    while (s != NULL && s->n_jobs <= SPARSE) {
        struct jsm_sheet *next = jsm_catalog_sheet(c, link->next);
        if (next == NULL || next->n_jobs > SPARSE || &next->link == c->sheets.prev) {
            return;
        }
        unsigned n_used = s->n_used;
        make_blank(s);
        append_all(s, s->jobs, n_used); /* closes the holes */
        append_all(s, next->jobs, next->n_used);
        free_sheet(c, next);
    }
}

static struct jsm_sheet *add_sheet(struct jsm_catalog *c, struct cb_list *after, uint64_t first_id)
{
    struct jsm_sheet *s = cb_account_malloc(c->memory, sizeof(*s));
    s->first_id = first_id;
    make_blank(s);
    cb_list_push_front(after, &s->link);
    tree_insert(c, s);
    return s;
}

/* Rewrites the sheet with `j` in its place, and splits it if it is full. */
static void insert(struct jsm_catalog *c, struct jsm_sheet *s, struct jsm_job *j)
{
    struct jsm_job *jobs[JSM_SHEET_SLOTS + 1];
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
    unsigned n_kept = n > JSM_SHEET_SLOTS ? n / 2 : n;
    s->first_id = jobs[0]->id;
    make_blank(s);
    append_all(s, jobs, n_kept);
    if (n_kept < n) {
        append_all(add_sheet(c, &s->link, jobs[n_kept]->id), jobs + n_kept, n - n_kept);
    }
}

void jsm_catalog_add(struct jsm_catalog *c, struct jsm_job *j)
{
    CB_ASSERT(j->state == 0);
    struct jsm_sheet *last = jsm_catalog_sheet(c, c->sheets.prev);
    if (last != NULL && j->id <= c->last_id) {
        insert(c, jsm_catalog_seek(c, j->id), j);
        return;
    }
    c->last_id = j->id;
    if (last != NULL && last->n_used < JSM_SHEET_SLOTS) {
        append(last, j);
        return;
    }
    append(add_sheet(c, c->sheets.prev, j->id), j);
    if (last != NULL) {
        join_sparse(c, last->link.prev);
    }
}

void jsm_catalog_remove(struct jsm_catalog *c, struct jsm_job *j)
{
    struct jsm_sheet *s = j->sheet;
    struct cb_list *before = s->link.prev;
    CB_ASSERT(j->state == 0 && s->jobs[j->slot] == j);
    s->jobs[j->slot] = NULL;
    s->n_jobs--;
    if (s->n_jobs == 0) {
        free_sheet(c, s);
        join_sparse(c, before);
    } else if (s->n_jobs == SPARSE) {
        join_sparse(c, &s->link);
        join_sparse(c, before);
    }
}
