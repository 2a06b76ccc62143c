#include "ctl/cmd/dashboard/dashboard_selections.h"

#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "common/sys/cb_random.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/cmd/dashboard/dashboard_jobs.h"
#include "ctl/jobs/ctl_clear.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_redrive.h"

#define SELECTIONS_MAX 16
#define OF_ONE_USER_MAX 4 /* so that a user who counts often displaces only their own lists */

struct selection {
    uint64_t number; /* 0: it is free */
    uint64_t used;   /* the count of requests at its last use */
    char user[DASHBOARD_NAME_MAX + 1];
    bool is_filtered;
    struct path description;
    struct ctl_clear clear;
    struct ctl_redrive redrive;
};

static struct selection selections[SELECTIONS_MAX];
static uint64_t requests;

static void forget(struct selection *s)
{
    ctl_clear_fini(&s->clear);
    ctl_redrive_fini(&s->redrive);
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
    s->is_filtered = a->grep != NULL || a->group != NULL || a->schedule != NULL || a->kind != 0;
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
        cb_buf_append_str(q->error, "the dashboard no longer has this list of jobs; start again");
        return false;
    }
    s->used = ++requests;
    return true;
}

static struct path describe(const struct dashboard_args *a, const struct ctl_batch *b)
{
    return files_path("tube=%s state=%s jobs=%" PRIu64 " grep=%s group=%s", a->tube,
                      a->state != 0 ? ctl_text_state(a->state) : "any", b->count,
                      cb_log_quote(a->grep != NULL ? a->grep : "").text,
                      cb_log_quote(a->group != NULL ? a->group : "").text);
}

/* Each step of a count must select the same jobs, or the log would describe others. */
static struct selection *begin_or_continue(const struct dashboard_args *a, bool is_redrive)
{
    if (!a->allows_partial || a->list == 0) {
        return begin(a);
    }
    struct selection *s = find(a->list);
    const struct ctl_batch *b = s == NULL ? NULL : is_redrive ? &s->redrive.jobs : &s->clear.jobs;
    return b != NULL && b->from != 0 && strcmp(describe(a, b).text, s->description.text) == 0
               ? s
               : NULL;
}

static json_t *
count_reply(struct selection *s, const struct dashboard_args *a, const struct ctl_batch *b)
{
    s->description = describe(a, b);
    return json_pack("{s:I,s:I,s:b}", "count", (json_int_t)b->count, "list", (json_int_t)s->number,
                     "has_more", b->from != 0);
}

json_t *dashboard_get_clear_count(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct selection *s = begin_or_continue(a, false);
    const struct ctl_filter filter = dashboard_filter(a);
    if (!use(s, q)) {
        return NULL;
    }
    if (!ctl_clear_list(&s->clear, q, a->tube, a->state, &filter)) {
        forget(s);
        return NULL;
    }
    json_t *answer = count_reply(s, a, &s->clear.jobs);
    ctl_json_set_number(answer, "below_id", s->clear.jobs.below_id);
    ctl_json_set_number(answer, "dead_letters", s->clear.dead_letters);
    ctl_json_set_number(answer, "retrying", s->clear.retrying);
    return answer;
}

bool dashboard_supports_redrive(struct ctl_queue *q)
{
    return ctl_admin_check_release(q->leader, q->targets, CB_OP_REDRIVE, "redriving jobs");
}

json_t *dashboard_get_redrive_count(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct selection *s = begin_or_continue(a, true);
    const struct ctl_filter filter = dashboard_filter(a);
    if (!use(s, q)) {
        return NULL;
    }
    if (!ctl_redrive_list(&s->redrive, q, a->tube, NULL, &filter) ||
        !dashboard_supports_redrive(q)) {
        forget(s);
        return NULL;
    }
    json_t *answer = count_reply(s, a, &s->redrive.jobs);
    ctl_json_set_number(answer, "of_symfony", s->redrive.of_symfony);
    ctl_json_set_number(answer, "from_outside", s->redrive.from_outside);
    return answer;
}

/* ---- batches ---- */

/* Callers written for 0.2.0 name the jobs that they counted last, instead of the list's number. */
static struct selection *find_named(const struct dashboard_args *a)
{
    struct selection *last = selections;
    for (struct selection *s = selections; s < selections + SELECTIONS_MAX; s++) {
        last = s->used > last->used ? s : last;
    }
    const struct ctl_clear *c = &last->clear;
    return !a->overview->is_shared && !last->is_filtered && strcmp(a->tube, c->tube) == 0 &&
                   a->state == c->state && a->below_id == c->jobs.below_id
               ? last
               : NULL;
}

static bool use_counted(struct selection *s, struct ctl_queue *q)
{
    return use(s != NULL && s->clear.jobs.from == 0 && s->redrive.jobs.from == 0 ? s : NULL, q);
}

/* The page requests each batch, so it can show progress, and stop. */
static json_t *batch_reply(struct ctl_batch *b)
{
    bool has_more = ctl_batch_next(b) != 0;
    if (!has_more) {
        cb_buf_fini(&b->jobs);
    }
    return json_pack("{s:I,s:b}", "done", (json_int_t)b->done, "has_more", has_more);
}

json_t *dashboard_post_clear(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct selection *s = a->list != 0 ? find(a->list) : find_named(a);
    if (!use_counted(s, q)) {
        return NULL;
    }
    struct ctl_clear *c = &s->clear;
    uint64_t before = c->jobs.done;
    if (!ctl_clear_batch(c, q)) {
        return NULL;
    }
    json_t *answer = batch_reply(&c->jobs);
    ctl_json_set_number(answer, "deleted", c->jobs.done - before);
    ctl_json_set_number(answer, "next", ctl_batch_next(&c->jobs));
    return answer;
}

json_t *dashboard_post_redrive(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct selection *s = find(a->list);
    return use_counted(s, q) && ctl_redrive_batch(&s->redrive, q, NULL, CTL_BATCH_MAX)
               ? batch_reply(&s->redrive.jobs)
               : NULL;
}
