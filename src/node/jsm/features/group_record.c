/* The records of groups. They are loaded after the jobs, which have created the groups. */
#include "node/jsm/features/group.h"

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

static const struct jsm_group *as_group(const struct jsm_stored *s)
{
    return CB_CONTAINER(s, const struct jsm_group, stored);
}

static struct jsm_record_key group_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){.a = as_group(s)->id};
}

static uint64_t group_size(const struct jsm_stored *s)
{
    return as_group(s)->name_len;
}

static void encode_group(const struct jsm_stored *s, struct cb_buf *out)
{
    const struct jsm_group *g = as_group(s);
    cb_put_varint(out, g->tube->id);
    cb_put_bytes(out, cb_span(g->name, g->name_len));
    put_turn(out, g->served);
    cb_put_u64(out, g->started_ns);
    if (g->resumed_ns != 0) {
        cb_put_varint(out, g->resumed_ns);
    }
}

static bool load_group(struct jsm_load *l)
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
    if (l->r.p != l->r.end && jsm_has(l->m, JSM_RULE_FORMAT_8)) {
        g->resumed_ns = cb_get_varint_max(&l->r, l->m->now_ns);
    }
    jsm_record_loaded(l, &g->stored);
    return cb_reader_done(&l->r) && g->id < l->m->next_seq && g->started_ns <= l->m->now_ns;
}

const struct jsm_record_type jsm_group_record = {.key = group_key,
                                                 .fixed_size = 96,
                                                 .variable_size = group_size,
                                                 .encode = encode_group,
                                                 .load = load_group};

static struct jsm_record_key groups_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){.a = CB_CONTAINER(s, struct jsm_groups, stored)->tube->id};
}

static void encode_groups(const struct jsm_stored *s, struct cb_buf *out)
{
    const struct jsm_groups *groups = CB_CONTAINER(s, struct jsm_groups, stored);
    put_turn(out, groups->served);
    cb_put_varint(out, groups->n_stale);
    cb_put_varint(out, groups->unordered_ns);
}

static bool load_groups(struct jsm_load *l)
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
        cb_heap_insert(&l->m->all_groups->stale, &groups->stale);
    }
    jsm_record_loaded(l, &groups->stored);
    return cb_reader_done(&l->r);
}

const struct jsm_record_type jsm_groups_record = {
    .key = groups_key, .fixed_size = 96, .encode = encode_groups, .load = load_groups};

void jsm_groups_load_done(struct jsm *m)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct jsm_groups *groups = m->tubes[i]->groups;
        if (groups == NULL) {
            continue;
        }
        groups->rules = jsm_group_rules(groups->tube);
        CB_LIST_FOREACH(it, &groups->all)
        {
            jsm_group_rank(CB_CONTAINER(it, struct jsm_group, link));
        }
    }
}
