#include "ctl/dashboard/server/dashboard_selections.h"

#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "common/sys/cb_random.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/dashboard/server/dashboard_jobs.h"
#include "ctl/jobs/ctl_action.h"
#include "ctl/jobs/ctl_json.h"

#define SELECTIONS_MAX 16
#define OF_ONE_USER_MAX 4 /* so that a user who counts often displaces only their own lists */

struct selection {
    uint64_t number; /* 0: it is free */
    uint64_t used;   /* the count of requests at its last use */
    char user[DASHBOARD_NAME_MAX + 1];
    struct path description;
    struct ctl_action action;
};

static struct selection selections[SELECTIONS_MAX];
static uint64_t requests;

static void forget(struct selection *s)
{
    ctl_action_fini(&s->action);
    *s = (struct selection){0};
}

/* Replaces the list that has been unused for longest. */
static struct selection *begin(const struct dashboard_args *a)
{
    struct selection *oldest = selections;
    struct selection *oldest_own = NULL;
    unsigned n_own = 0;
    for (struct selection *s = selections; s < selections + SELECTIONS_MAX; s++) {
        bool is_own = s->number != 0 && strcmp(s->user, a->call->user) == 0;
        n_own += is_own;
        oldest = s->used < oldest->used ? s : oldest;
        oldest_own = is_own && (oldest_own == NULL || s->used < oldest_own->used) ? s : oldest_own;
    }
    struct selection *s = oldest_own != NULL && n_own >= OF_ONE_USER_MAX ? oldest_own : oldest;
    forget(s);
    /* A page can outlive a restart, so a counter could confirm another page's selection. The
     * number fits in a double. */
    s->number = cb_random() >> 12 | 1;
    s->action.op = a->op;
    s->action.spares_planned = a->spares_planned;
    memcpy(s->user, a->call->user, sizeof(s->user));
    return s;
}

static struct selection *find(uint64_t number)
{
    for (struct selection *s = selections; s < selections + SELECTIONS_MAX && number != 0; s++) {
        if (s->number == number) {
            return s;
        }
    }
    return NULL;
}

struct path dashboard_selection_describe(uint64_t number)
{
    const struct selection *s = find(number);
    return s != NULL ? s->description : files_path("jobs=0");
}

/* ---- counting ---- */

static bool use(struct selection *s, struct ctl_queue *q)
{
    if (s == NULL) {
        return CB_FAIL(q->error, "the dashboard no longer has this list of jobs; start again");
    }
    s->used = ++requests;
    return true;
}

static struct path describe(const struct dashboard_args *a, uint64_t count)
{
    struct path selection = files_path(
        "tube=%s state=%s jobs=%" PRIu64 " grep=%s group=%s%s", a->tube[0] != '\0' ? a->tube : "*",
        a->state != 0 ? ctl_text_state(a->state) : "any", count,
        cb_log_quote(a->grep != NULL ? a->grep : "").text,
        cb_log_quote(a->group != NULL ? a->group : "").text,
        a->condition == CB_CONDITION_NONE     ? ""
        : a->condition == CB_CONDITION_FAILED ? " condition=failed"
                                              : " condition=retrying");
    if (ctl_period_is_set(a->period)) {
        selection = files_path("%s since_ms=%" PRIu64 " until_ms=%" PRIu64, selection.text,
                               a->period.since_ms, a->period.until_ms);
    }
    return a->schedule == NULL && a->kind == 0
               ? selection
               : files_path("%s schedule=%s kind=%" PRIu64, selection.text,
                            cb_log_quote(a->schedule != NULL ? a->schedule : "").text, a->kind);
}

/* Each step of a count must select the same jobs, or the log would describe others. */
static struct selection *begin_or_continue(const struct dashboard_args *a)
{
    if (!a->allows_partial || a->list == 0) {
        return begin(a);
    }
    struct selection *s = find(a->list);
    return s != NULL && s->action.op == a->op && s->action.from != 0 &&
                   strcmp(describe(a, s->action.count).text, s->description.text) == 0
               ? s
               : NULL;
}

json_t *dashboard_get_count(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct selection *s = begin_or_continue(a);
    const struct ctl_selection selection = dashboard_selection(a);
    if (!use(s, q)) {
        return NULL;
    }
    const struct ctl_action *c = &s->action;
    if (!ctl_action_list(&s->action, q, &selection)) {
        forget(s);
        return NULL;
    }
    s->description = describe(a, c->count);
    json_t *tubes = json_array();
    for (size_t at = 0; at < c->tubes.end; at += strlen((const char *)c->tubes.base + at) + 1) {
        json_array_append_new(tubes, json_string((const char *)c->tubes.base + at));
    }
    return json_pack("{s:I,s:I,s:b,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:O,s:o}", "count",
                     (json_int_t)c->count, "list", (json_int_t)s->number, "has_more", c->from != 0,
                     "below_id", (json_int_t)c->below_id, "dead_letters",
                     (json_int_t)c->dead_letters, "retrying", (json_int_t)c->retrying, "of_symfony",
                     (json_int_t)c->of_symfony, "from_outside", (json_int_t)c->from_outside,
                     "skipped_unique", (json_int_t)c->with_key, "skipped_outside",
                     (json_int_t)c->may_have_left, "owners", c->owners, "tubes", tubes);
}

/* ---- batches ---- */

/* The page requests each batch, so it can show progress, and stop. */
json_t *dashboard_post_batch(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct selection *s = find(a->list);
    if (!use(s != NULL && s->action.op == a->op && s->action.from == 0 ? s : NULL, q)) {
        return NULL;
    }
    struct ctl_action *c = &s->action;
    if (!ctl_action_apply(c, q, CTL_BATCH_MAX)) {
        return NULL;
    }
    uint64_t next = ctl_action_next(c);
    if (next == 0) {
        ctl_action_fini(c);
    }
    return json_pack("{s:I,s:b}", "done", (json_int_t)c->done, "has_more", next != 0);
}
