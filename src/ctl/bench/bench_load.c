#include "ctl/bench/bench_load.h"

#include <string.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_math.h"

/* A command without an answer. */
struct bench_sent {
    uint64_t due_ns;
    enum bench_op op;
};

void bench_load_init(struct bench_load *l,
                     const struct bench_speech *speech,
                     struct bench_figures *figures)
{
    const struct bench_plan *plan = speech->plan;
    *l = (struct bench_load){.speech = speech, .figures = figures, .pace.rate = plan->rate};
    l->turns_left = plan->turns > 0 ? plan->turns : UINT64_MAX;
    cb_list_init(&l->idle);
}

void bench_load_begin(struct bench_load *l, uint64_t now_ns)
{
    CB_ASSERT(l->unprepared == 0 && !l->has_begun);
    l->has_begun = true;
    l->pace.start_ns = now_ns;
}

static bool is_backlog_full(const struct bench_load *l)
{
    uint64_t limit = l->speech->plan->backlog;
    return limit > 0 && cb_excess(l->puts + l->turns, l->deletes) >= limit;
}

uint64_t bench_load_next_ns(const struct bench_load *l)
{
    bool may_begin = l->has_begun && !l->is_over && l->turns_left > 0 && !is_backlog_full(l);
    if (!may_begin || cb_list_is_empty(&l->idle)) {
        return UINT64_MAX;
    }
    return l->pace.rate > 0 ? bench_pace_due_ns(&l->pace) : 0;
}

struct bench_client *bench_load_wake(struct bench_load *l, uint64_t now_ns)
{
    if (bench_load_next_ns(l) > now_ns) {
        return NULL;
    }
    struct bench_client *c = CB_CONTAINER(cb_list_first(&l->idle), struct bench_client, idle);
    cb_list_remove(&c->idle);
    bench_client_go(c, now_ns);
    return c;
}

bool bench_load_is_done(const struct bench_load *l)
{
    const struct bench_plan *plan = l->speech->plan;
    if (plan->deletes > 0) {
        return l->deletes >= plan->deletes;
    }
    bool is_even = !plan->is_cycle || l->deletes >= l->puts;
    return l->turns_left == 0 && l->turns == 0 && l->owed == 0 && is_even;
}

/* ---- a client ---- */

static bool is_owed(enum bench_op op)
{
    return op != BENCH_RESERVE && op != BENCH_PREPARE;
}

static void note(struct bench_client *c, enum bench_op op, uint64_t due_ns)
{
    struct bench_sent s = {.due_ns = due_ns, .op = op};
    cb_buf_append(&c->sent, &s, sizeof(s));
    c->load->owed += is_owed(op);
}

static void say(struct bench_client *c, enum bench_op op, uint64_t job, uint64_t due_ns)
{
    const struct bench_speech *s = c->load->speech;
    struct bench_job about = {
        .id = job, .mark_ns = due_ns, .asker = bench_asker(c->group->role, c->number)};
    s->ask(s, op, &about, &c->out);
    note(c, op, due_ns);
}

void bench_client_init(struct bench_client *c,
                       struct bench_load *l,
                       const struct bench_group *group,
                       unsigned number,
                       uint64_t now_ns)
{
    *c = (struct bench_client){.load = l, .group = group, .number = number};
    cb_list_init(&c->idle);
    c->preparing = l->speech->prepare(l->speech, group->role, number, &c->out);
    for (unsigned i = 0; i < c->preparing; i++) {
        note(c, BENCH_PREPARE, now_ns);
    }
    l->unprepared += c->preparing > 0;
}

void bench_client_fini(struct bench_client *c)
{
    cb_buf_fini(&c->sent);
    cb_buf_fini(&c->out);
    cb_buf_fini(&c->held);
}

static enum bench_op first_op(enum bench_role role)
{
    static const enum bench_op first[] = {
        [BENCH_PRODUCER] = BENCH_PUT,   [BENCH_CONSUMER] = BENCH_RESERVE,
        [BENCH_ALTERNATOR] = BENCH_PUT, [BENCH_RELEASER] = BENCH_RESERVE,
        [BENCH_SILENT] = BENCH_OPS,     [BENCH_CLEANER] = BENCH_TAKE,
        [BENCH_LOOKER] = BENCH_LOOK,
    };
    return first[role];
}

/* What follows in the same turn; BENCH_OPS: nothing. */
static enum bench_op next_op(enum bench_role role, enum bench_op done)
{
    switch (done) {
    case BENCH_PUT:
        return role == BENCH_ALTERNATOR ? BENCH_RESERVE : BENCH_OPS;
    case BENCH_RESERVE:
        return role == BENCH_RELEASER ? BENCH_RELEASE : BENCH_DELETE;
    case BENCH_TAKE:
        return BENCH_DELETE;
    case BENCH_DELETE:
    case BENCH_RELEASE:
    case BENCH_DELIVERY:
    case BENCH_LOOK:
    case BENCH_PREPARE:
    case BENCH_OPS:
        break;
    }
    return BENCH_OPS;
}

/* A consumer never has two reserves on their way: the delete of what the first one got would wait
 * behind the second. With a depth it sends the next reserve together with the delete. */
static bool waits_for_jobs(const struct bench_client *c)
{
    return first_op(c->group->role) == BENCH_RESERVE;
}

static bool takes_batches(const struct bench_client *c)
{
    return c->group->role == BENCH_CONSUMER && c->load->speech->plan->batch > 1;
}

static bool has_room(const struct bench_client *c)
{
    if (takes_batches(c)) {
        return c->turns < c->load->speech->plan->batch;
    }
    return c->turns <
           (waits_for_jobs(c) || c->group->role == BENCH_ALTERNATOR ? 1 : c->group->depth);
}

/* False: it may not begin a turn now. */
static bool take_turn(struct bench_client *c, uint64_t now_ns, uint64_t *due_ns)
{
    struct bench_load *l = c->load;
    *due_ns = now_ns;
    if (!c->group->is_led) {
        return true;
    }
    if (l->turns_left == 0) {
        return false;
    }
    *due_ns = l->pace.rate > 0 ? bench_pace_due_ns(&l->pace) : now_ns;
    if (*due_ns > now_ns || is_backlog_full(l)) {
        cb_list_remove(&c->idle);
        cb_list_push_back(&l->idle, &c->idle);
        return false;
    }
    l->pace.taken += l->pace.rate > 0;
    l->turns_left -= l->turns_left != UINT64_MAX;
    l->turns++;
    return true;
}

void bench_client_go(struct bench_client *c, uint64_t now_ns)
{
    enum bench_op op = first_op(c->group->role);
    uint64_t due_ns;
    while (op != BENCH_OPS && c->load->has_begun && !c->load->is_over && has_room(c) &&
           take_turn(c, now_ns, &due_ns)) {
        c->turns++;
        say(c, op, c->load->turns_left, due_ns); /* counts down: the number of a tube to look at */
    }
}

static void end_turn(struct bench_client *c, uint64_t now_ns)
{
    CB_ASSERT(c->turns > 0);
    c->turns--;
    c->load->turns -= c->group->is_led;
    bench_client_go(c, now_ns);
}

static void record(struct bench_client *c,
                   const struct bench_sent *s,
                   const struct bench_answer *a,
                   uint64_t now_ns)
{
    struct bench_load *l = c->load;
    if (!a->is_good) {
        bench_figures_error(l->figures, s->op, a->why);
        return;
    }
    l->puts += s->op == BENCH_PUT;
    l->deletes += s->op == BENCH_DELETE;
    l->found += s->op == BENCH_LOOK && !a->is_none;
    bench_figures_add(l->figures, s->op, s->due_ns, now_ns);
    if (s->op == BENCH_RESERVE && l->speech->plan->is_cycle && a->job.mark_ns <= now_ns) {
        bench_figures_add(l->figures, BENCH_DELIVERY, a->job.mark_ns, now_ns);
    }
}

static void prepared(struct bench_client *c, uint64_t now_ns)
{
    CB_ASSERT(c->preparing > 0);
    if (--c->preparing == 0) {
        c->load->unprepared--;
        bench_client_go(c, now_ns);
    }
}

/* Deletes follow the last reserve of the batch, since they would wait behind it anyway. */
static void add_to_batch(struct bench_client *c, const struct bench_answer *a, uint64_t now_ns)
{
    struct bench_answer held;
    cb_buf_append(&c->held, a, sizeof(*a));
    if (cb_buf_len(&c->held) < c->turns * sizeof(held)) {
        return;
    }
    for (; cb_buf_len(&c->held) > 0; cb_buf_consume(&c->held, sizeof(held))) {
        memcpy(&held, cb_buf_span(&c->held).ptr, sizeof(held));
        if (held.is_good) {
            say(c, BENCH_DELETE, held.job.id, now_ns);
        }
    }
    c->turns = 0;
    bench_client_go(c, now_ns);
}

static void answered(struct bench_client *c,
                     const struct bench_sent *s,
                     const struct bench_answer *a,
                     uint64_t now_ns)
{
    record(c, s, a, now_ns);
    if (s->op == BENCH_PREPARE) {
        prepared(c, now_ns);
        return;
    }
    c->load->owed -= is_owed(s->op);
    if (takes_batches(c)) {
        if (s->op == BENCH_RESERVE) {
            add_to_batch(c, a, now_ns);
        }
        return;
    }
    if (s->op == BENCH_TAKE && a->is_none) {
        c->load->turns_left = 0; /* nothing is there any more, for the others too */
    }
    bool has_next = a->is_good && !a->is_none && next_op(c->group->role, s->op) != BENCH_OPS;
    if (has_next) {
        say(c, next_op(c->group->role, s->op), a->job.id, now_ns);
    }
    bool is_early = waits_for_jobs(c) && c->group->depth > 1; /* the turn ends with the reserve */
    if (is_early ? s->op == BENCH_RESERVE : !has_next) {
        end_turn(c, now_ns);
    }
}

bool bench_client_take(struct bench_client *c, struct cb_span in, uint64_t now_ns)
{
    while (in.len > 0) {
        struct bench_sent s;
        if (cb_buf_len(&c->sent) == 0) {
            return c->load->speech->says_more;
        }
        memcpy(&s, cb_buf_span(&c->sent).ptr, sizeof(s));
        enum bench_read got = c->load->speech->read(&c->reader, s.op, &in, &c->answer);
        if (got != BENCH_READ_WHOLE) {
            return got == BENCH_READ_MORE;
        }
        cb_buf_consume(&c->sent, sizeof(s));
        struct bench_answer a = c->answer;
        c->answer = (struct bench_answer){.is_good = false};
        answered(c, &s, &a, now_ns);
    }
    return true;
}

void bench_client_lose(struct bench_client *c)
{
    struct bench_load *l = c->load;
    struct bench_sent s;
    for (; cb_buf_len(&c->sent) > 0; cb_buf_consume(&c->sent, sizeof(s))) {
        memcpy(&s, cb_buf_span(&c->sent).ptr, sizeof(s));
        l->owed -= is_owed(s.op);
        l->deletes += s.op == BENCH_DELETE; /* nobody will say whether it was done */
    }
    l->unprepared -= c->preparing > 0;
    l->turns -= c->group->is_led ? c->turns : 0;
    c->preparing = 0;
    c->turns = 0;
    cb_list_remove(&c->idle);
}
