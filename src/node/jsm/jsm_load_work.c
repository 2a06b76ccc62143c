/* Loading of what was half done over several entries (ADR 13). */
#include "node/jsm/jsm_load.h"
#include "node/jsm/jsm_record.h"

static bool is_at_end(const struct cb_reader *r)
{
    return !r->failed && r->p == r->end;
}

bool jsm_load_read_tube_work(struct jsm_load *l, struct jsm_tube_work *w)
{
    struct cb_reader *r = &l->r;
    uint64_t last = 0;
    *w = (struct jsm_tube_work){0};
    if (is_at_end(r)) {
        return true;
    }
    uint8_t flags = cb_get_u8(r);
    w->is_unmatched = (flags & JSM_TUBE_UNMATCHED) != 0;
    w->n = cb_get_varint_max(r, CB_BULK_KICKS_MAX);
    bool sound = flags <= JSM_TUBE_FLAGS && (flags != 0 || w->n > 0);
    for (uint64_t i = 0; i < w->n; i++) {
        uint8_t first = cb_get_u8(r);
        uint8_t from = w->splices[i].from = first & (JSM_SPLICE_RESTARTS - 1);
        uint64_t seq = w->splices[i].seq = cb_get_varint(r);
        w->splices[i].limit.a = cb_get_u64(r);
        w->splices[i].limit.b = cb_get_varint_max(r, CB_ID_MAX);
        if ((first & JSM_SPLICE_RESTARTS) != 0) {
            w->splices[i].restart_ns = cb_get_varint_max(r, l->m->now_ns);
            sound =
                sound && (from == JSM_JOB_BURIED || jsm_has(l->m, JSM_RULE_KICK_RESTARTS_DELAYED));
        }
        sound = sound && (from == JSM_JOB_DELAYED || from == JSM_JOB_BURIED) && seq > last &&
                seq < l->m->next_seq;
        last = seq;
    }
    return sound && ((flags & JSM_TUBE_RATE) == 0 || jsm_rate_decode(r, &w->rate));
}

void jsm_load_set_tube_work(struct jsm_tube *t, const struct jsm_tube_work *w)
{
    if (w->is_unmatched) {
        jsm_tube_set_unmatched(t);
    }
    for (uint64_t i = 0; i < w->n; i++) {
        struct jsm_splice *s =
            jsm_splice_create(t, (enum jsm_job_state)w->splices[i].from, w->splices[i].seq);
        s->limit = w->splices[i].limit;
        s->restart_ns = w->splices[i].restart_ns;
    }
    if (w->rate.n > 0) {
        t->rate = cb_account_malloc(&t->machine->memory.rates, sizeof(w->rate));
        *t->rate = w->rate;
    }
}

bool jsm_load_read_handback(struct jsm_load *l, bool is_there, struct jsm_handback_fields *f)
{
    *f = (struct jsm_handback_fields){0};
    if (!is_there) {
        return true;
    }
    f->phase = cb_get_u8(&l->r);
    f->seq = cb_get_varint(&l->r);
    f->steps = cb_get_varint(&l->r);
    f->done = cb_get_varint(&l->r);
    return !l->r.failed && f->phase >= JSM_HANDBACK_PREPARES && f->phase <= JSM_HANDBACK_SETTLES &&
           f->seq < l->m->next_seq && f->done <= f->steps;
}

void jsm_load_make_handback(struct jsm *m,
                            struct jsm_conn *c,
                            struct jsm_session *s,
                            struct jsm_handback_fields f)
{
    struct jsm_handback *r = jsm_handback_create(m, c, s, (enum jsm_handback_phase)f.phase, f.seq);
    r->steps = f.steps;
    r->done = f.done;
}

static bool are_splices_whole(const struct jsm *m)
{
    for (uint32_t i = 0; i < m->splices.len; i++) {
        if (CB_CONTAINER(m->splices.nodes[i], const struct jsm_splice, node)->row.len == 0) {
            return false;
        }
    }
    return true;
}

bool jsm_load_work_done(struct jsm *m)
{
    for (uint32_t i = 0; i < m->handbacks.len; i++) {
        if (!jsm_handback_catch_up(
                CB_CONTAINER(m->handbacks.nodes[i], struct jsm_handback, node))) {
            return false;
        }
    }
    return are_splices_whole(m);
}
