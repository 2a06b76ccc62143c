/* A bulk kick cuts its jobs off their row, which takes no time for each job. */
#include "node/jsm/queue/queue.h"
#include "node/jsm/seam/seam.h"

struct jsm_bulk_kick *jsm_bulk_kick_create(struct jsm_tube *t, enum cb_state from, uint64_t seq)
{
    struct jsm_bulk_kick *s = cb_account_calloc(&t->machine->memory.jobs, sizeof(*s));
    s->tube = t;
    s->seq = seq;
    s->from = (uint8_t)from;
    jsm_row_init(&s->row, &t->machine->memory.jobs);
    cb_heap_node_init(&s->node);
    cb_list_push_back(&t->bulk_kicks, &s->link);
    t->n_bulk_kicks++;
    cb_heap_insert(&t->machine->bulk_kicks, &s->node);
    jsm_mark(t->machine, &t->stored);
    return s;
}

void jsm_bulk_kick_destroy(struct jsm_bulk_kick *s)
{
    struct jsm_tube *t = s->tube;
    cb_heap_remove(&t->machine->bulk_kicks, &s->node);
    cb_list_remove(&s->link);
    t->n_bulk_kicks--;
    jsm_mark(t->machine, &t->stored);
    jsm_row_fini(&s->row);
    cb_account_free(&t->machine->memory.jobs, s, sizeof(*s));
}

void jsm_bulk_kick_start(struct jsm_tube *t, enum cb_state from, uint64_t n)
{
    struct jsm_bulk_kick *s = jsm_bulk_kick_create(t, from, t->machine->next_seq++);
    s->stamp_ns = jsm_ask_kick_stamp(t, from);
    s->limit = jsm_row_cut(from == CB_STATE_BURIED ? &t->buried : &t->delayed, n, &s->row);
    jsm_row_show(&s->row, &t->batches);
    jsm_jobs_defer(t, JSM_BY_KICK, from, n, jsm_row_urgent(&s->row));
    jsm_tube_update_timer(t);
    jsm_tube_check_waiters(t);
}

static bool is_of(const struct jsm_bulk_kick *s, const struct jsm_job *j)
{
    return s->from == j->stored_state && j->seq < s->seq && !jsm_key_less(s->limit, jsm_key_of(j));
}

struct jsm_bulk_kick *jsm_bulk_kick_of(const struct jsm_job *j)
{
    CB_LIST_FOREACH(it, &j->tube->bulk_kicks)
    {
        struct jsm_bulk_kick *s = CB_CONTAINER(it, struct jsm_bulk_kick, link);
        if (is_of(s, j)) {
            return s;
        }
    }
    return NULL;
}

void jsm_bulk_kick_add(struct jsm_bulk_kick *s, struct jsm_job *j)
{
    if (s->row.batches == NULL) {
        jsm_row_show(&s->row, &s->tube->batches);
    }
    jsm_row_insert(&s->row, j);
    jsm_jobs_defer(s->tube, JSM_BY_KICK, s->from, 1, jsm_job_is_urgent(j));
}

void jsm_bulk_kick_materialize(struct jsm_bulk_kick *s, struct jsm_job *j)
{
    jsm_row_remove(&s->row, j);
    j->kicks++;
    jsm_on_job_kicked(j, s->stamp_ns);
    jsm_job_complete_deferred(j, JSM_BY_KICK);
    if (s->row.len == 0) {
        jsm_bulk_kick_destroy(s);
    }
}

/* Returns the next of its jobs by id, or NULL if that is too far. The limit counts the tube's jobs,
 * because the borders of the catalog's blocks differ between members. */
static struct jsm_job *find_by_id(struct jsm_bulk_kick *s)
{
    const struct jsm_catalog *c = &s->tube->catalog;
    unsigned passed = 0;
    for (const struct jsm_block *b = jsm_catalog_seek(c, s->next_id); b != NULL;
         b = jsm_catalog_block(c, b->link.next)) {
        for (struct jsm_job *const *at = b->jobs; at < b->jobs + b->n_used; at++) {
            if (*at == NULL || (*at)->id < s->next_id) {
                continue;
            }
            s->next_id = (*at)->id + 1;
            jsm_mark(s->tube->machine, &s->tube->stored);
            if (jsm_bulk_kick_of(*at) == s && !jsm_ask_needs_kick_order(*at)) {
                return *at;
            }
            if (++passed == CB_KICK_SEARCH_MAX) {
                return NULL;
            }
        }
    }
    return NULL;
}

/* Neighbors by id share a page of the database. Jobs that are far apart do not, so any order will
 * serve for those. */
void jsm_bulk_kick_step(struct jsm_bulk_kick *s)
{
    struct jsm_job *j = jsm_has(s->tube->machine, JSM_RULE_KICK_BY_ID) ? find_by_id(s) : NULL;
    jsm_bulk_kick_materialize(s, j != NULL ? j : jsm_row_first(&s->row));
}

void jsm_bulk_kick_finish_smallest(struct jsm_tube *t)
{
    struct jsm_bulk_kick *smallest = CB_CONTAINER(t->bulk_kicks.next, struct jsm_bulk_kick, link);
    CB_LIST_FOREACH(it, &t->bulk_kicks)
    {
        struct jsm_bulk_kick *s = CB_CONTAINER(it, struct jsm_bulk_kick, link);
        smallest = s->row.len < smallest->row.len ? s : smallest;
    }
    for (uint64_t n = smallest->row.len; n > 0; n--) {
        jsm_bulk_kick_materialize(smallest, jsm_row_first(&smallest->row));
    }
}
