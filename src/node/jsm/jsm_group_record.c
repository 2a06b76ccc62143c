/* The records of groups. They are loaded after the jobs, which have created the groups. */
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_load.h"

static void put_turn(struct cb_buf *out, struct jsm_turn turn)
{
    cb_put_varint(out, turn.last_id);
    cb_put_varint(out, turn.seq);
}

static struct jsm_turn get_turn(struct jsm_load *l)
{
    uint64_t last_id = cb_get_varint_max(&l->r, l->m->next_job_id - 1);
    return (struct jsm_turn){last_id, cb_get_varint_max(&l->r, l->m->next_seq - 1)};
}

void jsm_group_encode(const struct jsm_group *g, struct cb_buf *out)
{
    cb_put_varint(out, g->tube->id);
    cb_put_bytes(out, cb_span(g->name, g->name_len));
    put_turn(out, g->served);
    cb_put_u64(out, g->started_ns);
}

bool jsm_group_load(struct jsm_load *l)
{
    const struct jsm_tube *t = cb_map_get(&l->m->tubes_by_id, cb_get_varint(&l->r));
    struct cb_span name = cb_get_bytes(&l->r, CB_GROUP_NAME_MAX);
    struct jsm_group *g = t != NULL ? jsm_group_find(t, name) : NULL;
    if (g == NULL || g->id != 0 || l->a == 0 || l->b != 0) {
        return false;
    }
    g->id = l->a;
    g->served = get_turn(l);
    g->started_ns = cb_get_u64(&l->r);
    jsm_load_stored(l, &g->stored);
    return cb_reader_done(&l->r) && g->id <= g->served.seq && g->started_ns <= l->m->now_ns;
}

void jsm_groups_encode(const struct jsm_groups *groups, struct cb_buf *out)
{
    put_turn(out, groups->served);
    cb_put_varint(out, groups->n_stale);
    cb_put_varint(out, groups->unordered_ns);
}

bool jsm_groups_load(struct jsm_load *l)
{
    const struct jsm_tube *t = cb_map_get(&l->m->tubes_by_id, l->a);
    struct jsm_groups *groups = t != NULL ? t->groups : NULL;
    if (groups == NULL || groups->stored.in_store || l->b != 0) {
        return false;
    }
    groups->served = get_turn(l);
    groups->n_stale = cb_get_varint_max(&l->r, l->m->total_jobs);
    groups->unordered_ns = cb_get_varint_max(&l->r, l->m->now_ns);
    if (groups->n_stale > 0) {
        cb_heap_insert(&l->m->stale_groups, &groups->stale);
    }
    jsm_load_stored(l, &groups->stored);
    return cb_reader_done(&l->r);
}

void jsm_groups_load_done(struct jsm_tube *t)
{
    if (t->groups != NULL) {
        t->groups->rules = jsm_group_rules(t);
        CB_LIST_FOREACH(it, &t->groups->all)
        {
            jsm_group_rank(CB_CONTAINER(it, struct jsm_group, link));
        }
    }
}
