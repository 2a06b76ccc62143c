#include "node/history/history_record.h"

#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"

/* Only the latest error texts stay whole. */
#define WHOLE_ERRORS 4
#define CUT_ERROR_BYTES 256

void history_record_clear(struct history_record *r)
{
    memset(&r->fields, 0, offsetof(struct wire_record, steps));
    r->kept_in = CB_SPAN_NULL;
    r->share = 0;
}

static void cut_old_errors(struct wire_record *f)
{
    for (uint32_t i = f->n_steps, errors = 0; i-- > 0;) {
        struct wire_step *s = &f->steps[i];
        if (s->kind == CB_STEP_ERROR && ++errors > WHOLE_ERRORS) {
            size_t len = cb_min(s->text.len, CUT_ERROR_BYTES);
            while (len > 0 && len < s->text.len &&
                   (s->text.ptr[len] & 0xc0) == 0x80) { /* within a UTF-8 character */
                len--;
            }
            s->text.len = len;
        }
    }
}

static bool is_by_last_worker(const struct wire_record *f, const struct history_item *e)
{
    const struct wire_step *last = wire_record_find(f, CB_STEP_RESERVED);
    return !e->is_only_edited && last != NULL && last->attempt == e->attempt &&
           last->worker.len > 0 && cb_span_eq(last->worker, history_item_text(e, HISTORY_WORKER)) &&
           cb_span_eq(last->host, history_item_text(e, HISTORY_HOST));
}

static void add_step(struct wire_record *f, const struct history_item *e)
{
    bool moves = history_item_sets_tube(e);
    bool is_own_delete = e->step == CB_STEP_DELETED_BY_OTHER && is_by_last_worker(f, e);
    const struct wire_step step = {.kind = is_own_delete ? CB_STEP_DELETED : e->step,
                                   .attempt = e->attempt,
                                   .at_ms = e->at_us / 1000,
                                   .text =
                                       history_item_text(e, moves ? HISTORY_TUBE : HISTORY_TEXT),
                                   .worker = history_item_text(e, HISTORY_WORKER),
                                   .host = history_item_text(e, HISTORY_HOST),
                                   .is_move = e->is_move,
                                   .priority = e->is_move ? e->pri : 0,
                                   .left_ms = e->left_ms};
    wire_record_insert(f, f->n_steps, &step);
    if (e->step == CB_STEP_ERROR) {
        cut_old_errors(f);
    }
}

/* The state machine cannot know who held a deleted job last, but the job's last step does. */
static void add_late_error(struct wire_record *f, const struct history_item *e)
{
    if (f->position != 0 && f->steps[f->n_steps - 1].attempt == e->attempt) {
        add_step(f, e);
    }
}

static void describe_job(struct history_record *r, const struct history_item *e)
{
    struct wire_record *f = &r->fields;
    uint64_t put_ms = history_created_ms(e->created_ns);
    bool is_new = e->step == CB_STEP_PUT || e->step == CB_STEP_RESTORED;
    if (is_new || f->put_ms != put_ms || f->position != 0) {
        history_record_clear(r); /* it was about another job with this id */
    }
    /* An update does not report an evicted body, which is then the old one. */
    if (e->lens[HISTORY_BODY] > 0 || e->size != f->size) {
        f->body = history_item_text(e, HISTORY_BODY);
    }
    f->id = e->id;
    f->put_ms = put_ms;
    f->size = e->size;
    f->priority = e->pri;
    f->tube = history_item_text(e, HISTORY_TUBE);
    f->group = e->lens[HISTORY_GROUP] > 0 ? history_item_text(e, HISTORY_GROUP) : f->group;
    r->kept_in = history_item_text(e, HISTORY_KEPT_IN);
    r->share = e->share;
}

/* Returns true if the job is in the namespace, and the history of a tube outside it. */
static bool has_entered(const struct history_record *r, struct cb_span ns)
{
    return cb_namespace_contains(ns, r->fields.tube) && r->kept_in.len > 0 &&
           !cb_namespace_contains(ns, r->kept_in);
}

bool history_record_confine(struct history_record *r, struct cb_span ns)
{
    struct wire_record *f = &r->fields;
    bool is_outside = has_entered(r, ns);
    uint32_t n = 0;
    for (uint32_t i = 0; i < f->n_steps; i++) {
        const struct wire_step s = f->steps[i];
        bool was_outside = is_outside;
        if (cb_step_sets_tube(s.kind, s.text.len > 0)) {
            is_outside = !cb_namespace_contains(ns, s.text);
        } else if (cb_step_is_last(s.kind)) {
            is_outside = false; /* only a job that has ended inside is shown */
        }
        f->steps[n] = s;
        n += !was_outside || !is_outside;
    }
    f->n_steps = n;
    return is_outside;
}

/* Only `kept_in` shows that a record began outside its job's namespace. Removes the steps outside
 * if `next`, which replaces it, would let the team see them. */
static void prepare_for_history(struct history_record *r, struct cb_span next)
{
    struct cb_span ns = cb_namespace_of(r->fields.tube);
    if (has_entered(r, ns) && (next.len == 0 || cb_namespace_contains(ns, next))) {
        (void)history_record_confine(r, ns);
    }
}

/* Keeps only the error texts that follow a step into the namespace. */
static void remove_errors_outside(struct wire_record *f, struct cb_span ns)
{
    bool is_inside = false;
    uint32_t n = 0;
    for (uint32_t i = 0; i < f->n_steps; i++) {
        const struct wire_step s = f->steps[i];
        if (cb_step_sets_tube(s.kind, s.text.len > 0)) {
            is_inside = cb_namespace_contains(ns, s.text);
        }
        f->steps[n] = s;
        n += is_inside || s.kind != CB_STEP_ERROR;
    }
    f->n_steps = n;
}

/* Removes the error texts that a redrive or a move brings into a namespace, unless a query can hide
 * them from the team. A record does not name its first tube, and without `keep` it names none. */
static void prepare_for_namespace(struct history_record *r, const struct history_item *e)
{
    struct cb_span ns = cb_namespace_of(history_item_text(e, HISTORY_TUBE));
    if ((e->step != CB_STEP_REDRIVEN && e->step != CB_STEP_MOVED) ||
        cb_namespace_contains(ns, r->fields.tube)) {
        return;
    }
    struct cb_span next = history_item_text(e, HISTORY_KEPT_IN);
    if (r->kept_in.len == 0) {
        history_record_clear(r);
    } else if (!e->is_return && (next.len == 0 || cb_namespace_contains(ns, next))) {
        remove_errors_outside(&r->fields, ns);
    }
}

void history_record_apply(struct history_record *r, const struct history_item *event)
{
    struct wire_record *f = &r->fields;
    bool has_job = event->lens[HISTORY_TUBE] > 0;
    if (!has_job && event->step == CB_STEP_ERROR) {
        add_late_error(f, event);
        return;
    }
    prepare_for_namespace(r, event);
    if (has_job) {
        prepare_for_history(r, history_item_text(event, HISTORY_KEPT_IN));
        describe_job(r, event);
    }
    add_step(f, event);
    if (cb_step_is_last(event->step)) {
        f->position = event->at_us;
    }
    if (r->kept_in.len == 0) {
        history_record_strip(r);
    }
}

void history_record_strip(struct history_record *r)
{
    struct wire_record *f = &r->fields;
    uint32_t n = 0;
    prepare_for_history(r, CB_SPAN_NULL);
    for (uint32_t i = 0; i < f->n_steps && f->position == 0; i++) {
        /* A redrive tells the errors before it from those of later attempts with the same
         * number. */
        if (f->steps[i].kind == CB_STEP_ERROR || (f->steps[i].kind == CB_STEP_REDRIVEN && n > 0)) {
            f->steps[n++] = f->steps[i];
        }
    }
    f->n_steps = n;
    f->body = f->group = r->kept_in = CB_SPAN_NULL;
}
