#include "node/history/history_collector.h"

#include "common/base/cb_math.h"

/* The eighths of a batch up to which it takes each kind. The rest holds one more error text. */
#define BODIES_EIGHTHS 2
#define STEPS_EIGHTHS 6
#define ERRORS_EIGHTHS 7

static bool has_space(const struct history_collector *c, size_t eighths)
{
    return cb_buf_len(&c->batch) < c->batch_max / 8 * eighths;
}

void history_collector_start(struct history_collector *c, const struct history_state *state)
{
    c->from = c->last = state->mark;
    c->bodies_below_id = state->next_id;
    c->is_needed = c->has_new_keeps = true; /* the first task looks for a file */
    history_keeps_add_policies(&c->keeps, state->policies);
}

void history_collector_fini(struct history_collector *c)
{
    cb_buf_fini(&c->batch);
    history_keeps_fini(&c->keeps);
}

/* An existing job's body is in the queue, so a record that lacks it needs it only at the end. */
static bool needs_body(const struct history_collector *c, const struct jsm_event *e)
{
    return e->step == CB_STEP_PUT || e->step == CB_STEP_RESTORED || e->step == CB_STEP_UPDATED ||
           cb_step_sets_tube(e->step, e->text.len > 0) ||
           (cb_step_is_last(e->step) && e->id < c->bodies_below_id);
}

void history_collector_event(struct history_collector *c, const struct jsm_event *e)
{
    bool is_error = e->step == CB_STEP_ERROR;
    if (!c->is_needed && e->kept_in.len == 0 && !(is_error && e->tube.len > 0)) {
        return; /* it starts no record */
    }
    uint64_t at_us = e->now_ns / 1000;
    if (cb_step_is_last(e->step)) {
        at_us = c->last_end_us = cb_max(at_us, c->last_end_us + 1);
    }
    bool has_body = needs_body(c, e);
    if (has_body && !has_space(c, BODIES_EIGHTHS)) {
        c->bodies_below_id = cb_max(c->bodies_below_id, e->id + 1);
        has_body = false;
    }
    c->is_needed = true;
    /* A redrive separates the error texts of two attempts with the same number. */
    if (has_space(c, is_error || e->step == CB_STEP_REDRIVEN ? ERRORS_EIGHTHS : STEPS_EIGHTHS)) {
        history_batch_add_event(&c->batch, e, at_us, has_body);
        c->has_unmarked = true;
    } else {
        c->has_loss = true;
        c->dropped++;
    }
}

static void add_mark(struct history_collector *c)
{
    history_batch_add_mark(&c->batch, c->last, c->has_loss);
    c->has_unmarked = c->has_loss = false;
}

void history_collector_applied(struct history_collector *c,
                               const struct history_state *state,
                               bool has_skipped)
{
    /* After a transfer, the old values are known to have applied only until the last entry. */
    uint64_t stamp_ns = has_skipped ? c->last.stamp_ns : state->mark.stamp_ns;
    uint64_t at_us = cb_max(stamp_ns / 1000, c->last_end_us + 1);
    if (state->policies != NULL && history_keeps_change(&c->keeps, state->policies, at_us)) {
        c->last_end_us = at_us;
        c->bodies_below_id = state->next_id;
        c->is_needed = c->has_new_keeps = true;
    }
    if (has_skipped) {
        c->bodies_below_id = state->next_id;
        c->is_needed = c->has_loss = true;
    }
    c->last = state->mark;
    /* A replay compares the file with the mark of one entry, which may have had no event. */
    if (c->is_needed && (c->has_unmarked || has_space(c, STEPS_EIGHTHS))) {
        add_mark(c);
    }
}

bool history_collector_is_urgent(const struct history_collector *c)
{
    return c->has_new_keeps || !has_space(c, BODIES_EIGHTHS / 2);
}

void history_collector_fill(struct history_collector *c, struct history_task *t)
{
    add_mark(c);
    t->from = c->from;
    t->batch = cb_buf_take(&c->batch);
    t->has_keeps = c->has_new_keeps;
    if (c->has_new_keeps) {
        history_keeps_copy(&t->keeps, &c->keeps);
    }
    c->from = c->last;
    c->has_new_keeps = false;
}

void history_collector_finish(struct history_collector *c, struct history_task *t)
{
    struct cb_span rest = cb_buf_span(&c->batch);
    c->is_needed = t->is_needed || c->has_new_keeps || c->has_loss;
    for (const struct history_item *item; !c->is_needed && (item = history_batch_next(&rest));) {
        c->is_needed = item->step != CB_STEP_NONE || item->follows_loss;
    }
    cb_buf_fini(&t->batch);
    history_keeps_fini(&t->keeps);
}
