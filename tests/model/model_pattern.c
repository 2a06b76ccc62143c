#include "model/model_pattern.h"

#include "model/model_work.h"

const struct model_pattern_pause *model_pattern_pause_of(const struct model *m,
                                                         const struct model_tube *t)
{
    const struct model_pattern_pause *last = nullptr;
    for (uint32_t i = 0; i < m->n_pattern_pauses; i++) {
        const struct model_pattern_pause *p = &m->pattern_pauses[i];
        if (p->prefix_len > t->name.len || memcmp(p->prefix, t->name.ptr, p->prefix_len) != 0) {
            continue;
        }
        if (last == nullptr || p->end > last->end ||
            (p->end == last->end && p->prefix_len > last->prefix_len)) {
            last = p;
        }
    }
    return last;
}

/* Returns n_pattern_pauses if the pattern has no pause. */
static uint32_t find(const struct model *m, struct cb_span pattern)
{
    uint32_t i = 0;
    while (i < m->n_pattern_pauses &&
           !cb_span_eq(cb_span(m->pattern_pauses[i].prefix, m->pattern_pauses[i].prefix_len + 1),
                       pattern)) {
        i++;
    }
    return i;
}

bool model_pattern_refuses_pause(const struct model *m, const struct cb_command *q)
{
    uint64_t limit = m->bounds.max[JSM_LIMIT_PATTERN_PAUSES], all = m->n_pattern_pauses + 1,
             own = 1;
    for (uint32_t i = 0; i < m->n_pattern_pauses; i++) {
        const struct model_pattern_pause *p = &m->pattern_pauses[i];
        own += model_namespace_of(m, cb_span(p->prefix, p->prefix_len + 1)) ==
               model_namespace_of(m, q->pattern);
    }
    return q->delay > 0 && find(m, q->pattern) == m->n_pattern_pauses &&
           (all > limit || (model_is_crowded(m, all, limit) && model_is_large(own, limit)));
}

void model_pattern_resume(struct model *m, struct model_pattern_pause *p)
{
    m->n_pattern_pauses--;
    memmove(p, p + 1, (size_t)(m->pattern_pauses + m->n_pattern_pauses - p) * sizeof(*p));
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        model_note(m->tubes[i], m);
    }
    model_match(m);
}

struct cb_reply model_pattern_pause(struct model *m, const struct cb_command *q)
{
    uint32_t i = find(m, q->pattern);
    CB_ASSERT(i < MODEL_PATTERN_PAUSES_MAX);
    struct model_pattern_pause *p = &m->pattern_pauses[i];
    if (model_pattern_refuses_pause(m, q)) {
        return (struct cb_reply){.code = CB_REPLY_FULL};
    }
    if (i == m->n_pattern_pauses && q->delay == 0) {
        return (struct cb_reply){.code = CB_REPLY_REPEATED};
    }
    if (i == m->n_pattern_pauses) {
        *p = (struct model_pattern_pause){.prefix_len = (uint32_t)q->pattern.len - 1,
                                          .number = ++m->last_pattern_pause};
        memcpy(p->prefix, q->pattern.ptr, q->pattern.len);
        m->n_pattern_pauses++;
    }
    const struct cb_reply reply = {
        .code = CB_REPLY_DONE,
        .count = p->end > m->now ? 1 + (p->end - m->now - 1) / CB_NS_PER_S : 0};
    uint64_t end = m->now + q->delay * CB_NS_PER_S;
    if (q->delay == 0) {
        model_pattern_resume(m, p);
    } else if (q->op == CB_OP_PATTERN_PAUSE || end > p->end) {
        p->seconds = q->delay;
        p->end = end;
    }
    return reply;
}
