#include "ctl/jobs/history_merge.h"

#include "common/base/cb_math.h"
#include "ctl/jobs/ctl_record.h"

static int rank_of_end(const struct wire_record *r)
{
    const struct wire_step *end = ctl_record_end(r);
    return end == NULL ? 0 : end->kind == CB_STEP_MISSED_END ? 1 : 2;
}

static bool is_better(const struct wire_record *a, const struct wire_record *b)
{
    uint64_t steps_of_a = a->n_steps + a->steps_dropped;
    uint64_t steps_of_b = b->n_steps + b->steps_dropped;
    return rank_of_end(a) != rank_of_end(b) ? rank_of_end(a) > rank_of_end(b)
           : steps_of_a != steps_of_b       ? steps_of_a > steps_of_b
                                            : a->position < b->position;
}

const struct wire_record *history_merge_choose(const struct history_copies *copies)
{
    CB_ASSERT(copies->n > 0);
    const struct wire_record *best = copies->v[0];
    for (unsigned i = 1; i < copies->n; i++) {
        best = is_better(copies->v[i], best) ? copies->v[i] : best;
    }
    return best;
}

static uint64_t last_ms(const struct wire_record *r)
{
    return r->steps[r->n_steps - 1].at_ms;
}

/* A member that catches up after the clocks were set gives the steps that it missed wrong times.
 * Returns the middle one of the copies that are as good as `best`. */
static const struct wire_record *with_median_time(const struct history_copies *copies,
                                                  const struct wire_record *best)
{
    const struct wire_record *sorted[CB_CLUSTER_NODES_MAX] = {best};
    unsigned n = 0;
    for (unsigned i = 0; i < copies->n; i++) {
        const struct wire_record *r = copies->v[i];
        if (rank_of_end(r) == rank_of_end(best) &&
            r->n_steps + r->steps_dropped == best->n_steps + best->steps_dropped &&
            rank_of_end(r) != 1) {
            unsigned at = n++;
            for (; at > 0 && last_ms(sorted[at - 1]) > last_ms(r); at--) {
                sorted[at] = sorted[at - 1];
            }
            sorted[at] = r;
        }
    }
    return n > 2 ? sorted[n / 2] : best;
}

/* Times cannot identify a step, because each member converts the cluster's clock by itself. An old
 * error text is cut, so only the starts are compared. */
static uint32_t count_alike(const struct wire_step *steps, uint32_t n, const struct wire_step *step)
{
    uint32_t count = 0;
    for (const struct wire_step *s = steps; s < steps + n; s++) {
        size_t len = cb_min(s->text.len, step->text.len);
        count += s->kind == step->kind && s->attempt == step->attempt &&
                 cb_span_eq(cb_span(s->text.ptr, len), cb_span(step->text.ptr, len));
    }
    return count;
}

/* Within one millisecond, an error follows the start of its attempt and precedes its end. */
static bool precedes(const struct wire_step *own, const struct wire_step *added)
{
    if (own->kind == CB_STEP_MISSED_END ||
        (cb_step_is_last(own->kind) && added->kind != CB_STEP_ERROR)) {
        return false;
    }
    return own->at_ms != added->at_ms ? own->at_ms < added->at_ms : own->kind <= CB_STEP_ERROR;
}

static void add(struct wire_record *r, const struct wire_step *step)
{
    uint32_t at = 0;
    while (at < r->n_steps && precedes(&r->steps[at], step)) {
        at++;
    }
    if (r->steps_dropped == 0 || at > WIRE_RECORD_FIRST_STEPS) { /* else it may be a dropped one */
        wire_record_insert(r, at, step);
    }
}

void history_merge(const struct history_copies *copies, struct wire_record *out)
{
    const struct wire_record *best = with_median_time(copies, history_merge_choose(copies));
    *out = *best;
    for (unsigned i = 0; i < copies->n; i++) {
        const struct wire_record *other = copies->v[i];
        if (out->body.len == 0 && other->size == out->size) {
            out->body = other->body;
        }
        for (uint32_t k = 0; other != best && k < other->n_steps; k++) {
            struct wire_step step = other->steps[k];
            /* Both have the same put, so its times show how the members' clocks differ. */
            step.at_ms += out->put_ms - other->put_ms;
            /* Without its redrive, an old error would pass for that of a later attempt. */
            if ((step.kind == CB_STEP_ERROR || step.kind == CB_STEP_REDRIVEN) &&
                count_alike(out->steps, out->n_steps, &step) <
                    count_alike(other->steps, k + 1, &step)) {
                add(out, &step);
            }
        }
    }
    wire_record_order_times(out);
}
