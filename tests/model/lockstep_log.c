#include "model/lockstep_log.h"

#include "common/base/cb_hash.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_map.h"
#include "common/base/cb_mem.h"
#include "model/lockstep_move.h"
#include "model/lockstep_policy.h"
#include "model/lockstep_schedule.h"

#include <stdio.h>

static const char bodies[] = "A body: the quick brown fox jumps over the lazy dog. "
                             "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

static struct cb_span tube_name(uint32_t i)
{
    static char names[32][16];
    static const char *const first[] = {"default",        "tube-1",    "tube-2/a",
                                        "tube-2/default", "tube-22/a", "tube-2/-a"};
    if (i < sizeof first / sizeof *first) {
        return cb_span_str(first[i]);
    }
    (void)snprintf(names[i % 32], sizeof names[0], "tube-%u", i % 32);
    return cb_span_str(names[i % 32]);
}

static struct cb_span proxy_name(uint32_t i)
{
    static char names[16][16];
    (void)snprintf(names[i % 16], sizeof names[0], "proxy%u:11300", i % 16);
    return cb_span_str(names[i % 16]);
}

static uint32_t below(struct cb_rng *rng, uint64_t bound)
{
    return (uint32_t)cb_rng_below(rng, bound);
}

static bool percent(struct cb_rng *rng, uint32_t p)
{
    return cb_rng_chance(rng, p, 100);
}

/* ---- one request ---- */

static enum cb_op pick_op(struct cb_rng *rng, const struct lockstep_profile *p)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < CB_OP_END; i++) {
        sum += p->weights[i];
    }
    uint32_t at = below(rng, sum);
    uint32_t op = 0;
    while (at >= p->weights[op]) {
        at -= p->weights[op++];
    }
    return (enum cb_op)op;
}

/* Mostly one that is not waiting; sometimes one that does not exist. */
static uint64_t pick_conn(struct cb_rng *rng,
                          const struct lockstep_profile *p,
                          const struct model *m,
                          uint64_t session)
{
    uint64_t number = 0;
    for (uint32_t tries = 0; tries < 8; tries++) {
        number = 1 + below(rng, p->conns);
        const struct model_conn *c = model_conn(m, session, number);
        if (c != NULL && (!c->waiting || percent(rng, m->policies.n > 0 ? 15 : 3))) {
            break;
        }
    }
    return number;
}

/* An edit needs a job that has never run, which a busy log seldom picks by chance. */
static bool continues_edit(const struct model_job *j, const struct model_conn *c, enum cb_op op)
{
    if (j->state == CB_STATE_RESERVED) {
        return op == CB_OP_RELEASE && j->holder == c && j->editable_from != 0;
    }
    return op == CB_OP_RESERVE_JOB && j->reserves == j->edits && j->state == CB_STATE_DELAYED;
}

/* Mostly a job that the op can work on. */
static uint64_t
pick_job(struct cb_rng *rng, const struct model *m, const struct model_conn *c, enum cb_op op)
{
    static const uint64_t odd[] = {0, UINT64_MAX, CB_ID_MAX};
    if (m->n_jobs == 0 || percent(rng, 4)) {
        return percent(rng, 30) ? odd[below(rng, 3)] : 1 + below(rng, m->last_id + 2);
    }
    bool by_holder = op == CB_OP_RELEASE || op == CB_OP_BURY || op == CB_OP_TOUCH ||
                     op == CB_OP_RESERVE_AGAIN || (op == CB_OP_DELETE && percent(rng, 70));
    uint32_t start = below(rng, m->n_jobs);
    for (uint32_t i = 0; i < m->n_jobs && (op == CB_OP_RELEASE || start % 2 == 0); i++) {
        if (continues_edit(m->jobs[i], c, op)) {
            return m->jobs[i]->id;
        }
    }
    for (uint32_t i = 0; i < m->n_jobs && !percent(rng, 2); i++) {
        const struct model_job *j = m->jobs[(start + i) % m->n_jobs];
        bool stuck = j->state == CB_STATE_BURIED || j->state == CB_STATE_DELAYED;
        if (by_holder ? j->state == CB_STATE_RESERVED && j->holder == c
                      : op != CB_OP_KICK_JOB || stuck) {
            return j->id;
        }
    }
    return m->jobs[start]->id;
}

static const uint32_t pris[] = {0, 1, 5, 5, 5, 1023, 1024, 4294967295u};

static uint32_t pick_state(struct cb_rng *rng)
{
    return (uint32_t[]){CB_STATE_READY, CB_STATE_DELAYED, CB_STATE_BURIED}[below(rng, 3)];
}

/* Mostly an id that is reserved for the source, in any order and with repeats. */
static void
make_loaded_job(struct cb_rng *rng, const struct lockstep_profile *p, struct cb_command *q)
{
    q->state = pick_state(rng);
    q->pri = pris[below(rng, 8)];
    q->ttr = below(rng, p->ttr_max + 1);
    q->age_ns = cb_rng_below(rng, 1000000 * CB_NS_PER_S); /* mostly older than the cluster */
    q->left_ns = percent(rng, 20) ? 0 : cb_rng_below(rng, p->delay_max * CB_NS_PER_S);
    q->reserves = below(rng, 3);
    q->timeouts = below(rng, 4);
    q->releases = below(rng, 5);
    q->buries = below(rng, 6);
    q->kicks = below(rng, 7);
    q->body = cb_span(bodies, below(rng, sizeof bodies));
}

/* Entries borrow their bytes, and a failing log is replayed, so equal bytes are kept once. */
static struct cb_span keep(struct cb_buf *bytes)
{
    static struct cb_map kept;
    uint64_t key = cb_hash(cb_buf_span(bytes).ptr, cb_buf_len(bytes));
    size_t len = cb_buf_len(bytes);
    if (len > 0 && cb_map_get(&kept, key) == NULL) {
        cb_map_put(&kept, key, cb_memdup(cb_buf_span(bytes).ptr, len));
    }
    cb_buf_fini(bytes);
    return cb_span(cb_map_get(&kept, key), len);
}

static struct cb_span make_grouped_body(struct cb_rng *rng)
{
    static const char *const groups[] = {"1", "\"1\"", "1", "2", "2", "3", "4", "null"};
    struct cb_buf text = CB_BUF_NULL;
    uint32_t key = below(rng, 4);
    const char *mark = percent(rng, 30) ? ",\"z\":true" : "";
    cb_buf_printf(&text, "{\"a\":{\"b\":%u},\"c\":%s%s}", key, groups[below(rng, 8)], mark);
    return keep(&text);
}

static struct cb_span
make_body(struct cb_rng *rng, const struct lockstep_profile *p, const struct model *m)
{
    struct cb_span body = cb_span(bodies, percent(rng, 10) ? 0 : below(rng, sizeof bodies));
    if (m->policies.n > 0 && percent(rng, 70)) {
        static const char *const few[] = {"{\"a\":{\"b\":1}}", "{\"a\":{\"b\":1},\"c\":2}",
                                          "{\"a\":{\"b\":2}}", "{\"a\":1}"};
        body = cb_span_str(few[below(rng, 4)]);
    }
    return p->has_groups && percent(rng, 80) ? make_grouped_body(rng) : body;
}

static struct cb_span make_tube_list(struct cb_rng *rng, const struct lockstep_profile *p)
{
    struct cb_tube_list list = {.used = tube_name(below(rng, p->tubes))};
    struct cb_buf text = CB_BUF_NULL;
    do {
        struct cb_span tube = tube_name(below(rng, p->tubes));
        if (cb_tube_list_find(&list, tube) == list.n_watched) {
            list.watched[list.n_watched++] = tube;
        }
    } while (percent(rng, 60));
    cb_tube_list_format(&list, &text);
    return keep(&text);
}

static struct cb_command make_policy_operation(struct cb_rng *rng,
                                               const struct lockstep_profile *p,
                                               const struct model *m,
                                               enum cb_op op)
{
    const struct model_job *j = lockstep_pick_job(rng, m, lockstep_has_failed);
    struct cb_buf bytes = CB_BUF_NULL;
    if (op == CB_OP_REDRIVE && j != NULL) {
        cb_buf_append(&bytes, j->tube->name.ptr, j->tube->name.len);
        return (struct cb_command){.op = op,
                                   .id = j->id,
                                   .tube = keep(&bytes),
                                   .kicks = j->kicks + percent(rng, 5),
                                   .note = percent(rng, 30) ? tube_name(below(rng, p->tubes))
                                                            : CB_SPAN_NULL};
    }
    const struct cb_span tubes[] = {tube_name(0), tube_name(1), tube_name(2), tube_name(3)};
    bool wants[CB_POLICY_KEY_END] = {false};
    wants[CB_POLICY_GROUP] = p->has_groups && m->level >= JSM_LEVEL_RECEIPTS && percent(rng, 85);
    wants[CB_POLICY_RESEND_WINDOW] =
        p->weights[CB_OP_PUT_TRACKED] > 0 && m->level >= JSM_LEVEL_RECEIPTS && percent(rng, 80);
    wants[CB_POLICY_DEBOUNCE] =
        m->level >= JSM_LEVEL_MOVE && !wants[CB_POLICY_RESEND_WINDOW] && percent(rng, 50);
    wants[CB_POLICY_GROUP_LAST] =
        wants[CB_POLICY_GROUP] && m->level >= JSM_LEVEL_KEPT_MOVES && percent(rng, 40);
    wants[CB_POLICY_UNIQUE] = wants[CB_POLICY_ON_DUPLICATE] =
        wants[CB_POLICY_DEBOUNCE] && !wants[CB_POLICY_GROUP_LAST];
    do {
        cb_buf_clear(&bytes);
        lockstep_policies(rng, tubes, 4, (uint32_t)m->level, &bytes);
    } while (!lockstep_has_keys(cb_buf_span(&bytes), tubes[0], wants));
    return (struct cb_command){.op = CB_OP_POLICIES_SET,
                               .position = m->policies_version + percent(rng, 5),
                               .body = keep(&bytes)};
}

static struct cb_command
make_job_operation(struct cb_rng *rng, const struct model *m, enum cb_op op)
{
    const struct model_job *j = model_job(m, pick_job(rng, m, NULL, op));
    struct cb_buf tube = CB_BUF_NULL;
    if (j == NULL || percent(rng, 5)) {
        return (struct cb_command){.op = op, .id = m->last_id, .tube = tube_name(0), .count = 30};
    }
    cb_buf_append(&tube, j->tube->name.ptr, j->tube->name.len);
    struct cb_command q = {.op = op, .id = j->id, .tube = keep(&tube)};
    q.count = percent(rng, 80) ? JSM_STATES_ALL : below(rng, 32);
    q.count |= percent(rng, 30) ? CB_SEEN_RESERVES : 0;
    q.reserves = j->reserves + percent(rng, 10);
    q.kicks = j->kicks + percent(rng, 10);
    q.position = op == CB_OP_JOB_DELETE_REVISION ? model_revision(j) - percent(rng, 20) : 0;
    return q;
}

static struct cb_command make_schedule_operation(struct cb_rng *rng,
                                                 const struct lockstep_profile *p,
                                                 const struct model *m,
                                                 enum cb_op op)
{
    struct cb_command q = {.op = op};
    struct cb_buf bytes = CB_BUF_NULL;
    if (op == CB_OP_SCHEDULES_SET) {
        struct cb_span body = cb_span("{{time}} {{uuid}}", below(rng, 18));
        lockstep_schedules(rng, tube_name(below(rng, p->tubes)), body, &bytes);
        q.position = m->schedules_version + percent(rng, 10);
    } else {
        lockstep_schedule_step(rng, m, below(rng, CB_STEP_MISS + 1), &bytes);
    }
    q.body = keep(&bytes);
    return q;
}

static struct cb_command make_operation(struct cb_rng *rng,
                                        const struct lockstep_profile *p,
                                        const struct model *m,
                                        enum cb_op op)
{
    struct cb_command q = {.op = op, .token = m->n_sources + 1 - below(rng, 3)};
    q.token -= (cb_op_specs[op].fields & CB_FIELD_BIT(position)) != 0; /* a step of a load */
    const struct model_source *s = model_source(m, q.token);
    const struct cb_progress at = s != NULL ? s->progress : (struct cb_progress){0};
    if (op == CB_OP_RAISE_NEXT_ID || op == CB_OP_LOAD_BEGIN) {
        q.id = percent(rng, 70) ? m->last_id + below(rng, 40) : below(rng, m->last_id + 2);
        q.count = percent(rng, 70) ? UINT32_MAX : below(rng, m->n_jobs + 2);
    } else if (op == CB_OP_LEASE) {
        q = (struct cb_command){
            .op = op, .token = below(rng, 3), .id = below(rng, 3), .delay = below(rng, 4)};
    } else if (op != CB_OP_LOAD_FIND) {
        q.position = at.position + (percent(rng, 70) ? 1 : below(rng, 4));
        q.tube = tube_name(below(rng, p->tubes));
        q.delay = below(rng, p->delay_max + 1);
    }
    if (op == CB_OP_LOAD_JOB) {
        q.id = at.ids_from + below(rng, at.ids_below - at.ids_from + 2) - 1;
        make_loaded_job(rng, p, &q);
        struct cb_extras x = {
            .attempts = 2, .failure = CB_FAILURE_TTR, .origin = q.tube, .due_age_ns = q.age_ns};
        if (p->has_groups && m->level >= JSM_LEVEL_RECEIPTS) {
            q.body = make_grouped_body(rng);
            lockstep_loaded_group(rng, m, &x);
        }
        if (m->level >= JSM_LEVEL_KICK_ORDER && percent(rng, 50)) {
            x = (struct cb_extras){.group = x.group,
                                   .place = x.place,
                                   .is_last = x.is_last,
                                   .edits = below(rng, 3),
                                   .has_run = percent(rng, 20)};
            q.timeouts = 0;
        }
        struct cb_buf bytes = CB_BUF_NULL;
        cb_extras_put(&bytes, percent(rng, 50) ? &x : &(struct cb_extras){0}, JSM_LEVEL_MAX);
        q.extras = keep(&bytes);
    }
    if (op == CB_OP_GROUP_PAUSE || op == CB_OP_LOAD_GROUP_PAUSE) {
        q.body = cb_span(&"123"[below(rng, 3)], 1);
    }
    if (op == CB_OP_PATTERN_PAUSE || op == CB_OP_LOAD_PATTERN_PAUSE) {
        q.tube = CB_SPAN_NULL;
        q.pattern = percent(rng, 15) ? cb_span_str("tube-2/*") : lockstep_pattern(rng);
        q.delay = percent(rng, 40) ? 0 : 1 + below(rng, 3);
    }
    if (op == CB_OP_GROUP_PAUSE || op == CB_OP_PATTERN_PAUSE) {
        q.token = q.position = 0;
    }
    if (op == CB_OP_LOAD_JOB || op == CB_OP_LOAD_BEGIN) {
        q.note = cb_span(bodies + below(rng, 20), below(rng, 3));
    }
    return q;
}

static struct cb_command add_fields(struct cb_rng *rng,
                                    const struct lockstep_profile *p,
                                    const struct model *m,
                                    uint64_t session,
                                    struct cb_command q)
{
    const struct model_session *s = model_session(m, session);
    const struct model_conn *c = model_conn(m, session, q.conn);
    switch ((int)q.op) {
    case CB_OP_PUT_LATE:
        q.left_ns = cb_rng_below(rng, 10 * CB_NS_PER_S);
        [[fallthrough]];
    case CB_OP_PUT:
    case CB_OP_PUT_TRACKED:
        q.ttr = below(rng, p->ttr_max + 1);
        q.age_ns = percent(rng, 90) ? 0 : cb_rng_below(rng, 2 * m->now + 1);
        q.body = make_body(rng, p, m);
        [[fallthrough]];
    case CB_OP_RELEASE:
        q.delay = percent(rng, lockstep_undelayed_percent(m)) ? 0 : below(rng, p->delay_max + 1);
        [[fallthrough]];
    case CB_OP_BURY:
        q.pri = pris[below(rng, 8)];
        break;
    case CB_OP_USE:
    case CB_OP_WATCH:
    case CB_OP_IGNORE:
        q.tube = tube_name(below(rng, p->tubes));
        break;
    case CB_OP_PAUSE_TUBE:
    case CB_OP_PAUSE_KEPT:
    case CB_OP_TUBE_PAUSE:
        q.tube = tube_name(below(rng, p->tubes));
        q.delay = percent(rng, 30) ? 0 : below(rng, p->delay_max + 1);
        break;
    case CB_OP_RESERVE_WITH_TIMEOUT:
        q.count = percent(rng, 30) ? 0 : below(rng, p->delay_max + 1);
        q.count = percent(rng, 2) ? CB_RESERVE_TIMEOUT_MAX : q.count;
        break;
    case CB_OP_CONN_SET:
        q.body = make_tube_list(rng, p);
        q.note = cb_span(bodies, below(rng, 3));
        break;
    case CB_OP_RESERVE_AHEAD:
        q.count = below(rng, 2 * sizeof bodies);
        break;
    case CB_OP_RESERVE_AGAIN:
        q.id = pick_job(rng, m, c, q.op);
        q.position =
            model_job(m, q.id) != NULL ? model_job(m, q.id)->request + percent(rng, 10) : 1;
        break;
    case CB_OP_CONN_ARRIVED:
    case CB_OP_CONN_DROP:
    case CB_OP_CONN_ABORT:
    case CB_OP_CONN_RECEIVED:
    case CB_OP_CONN_DOUBT:
        q.position = s != NULL ? s->last_request - below(rng, s->last_request / 4 + 1) : 0;
        break;
    case CB_OP_DELETE_HERE_IF:
    case CB_OP_DELETE_IF:
    case CB_OP_BURY_IF:
        q.id = pick_job(rng, m, c, q.op);
        q.state = pick_state(rng);
        break;
    case CB_OP_KICK_IF:
        q.state = pick_state(rng);
        [[fallthrough]];
    case CB_OP_KICK:
        q.count = percent(rng, 5) ? UINT32_MAX : below(rng, 6);
        break;
    default:
        break;
    }
    bool is_tracked = q.op == CB_OP_PUT_TRACKED || q.op == CB_OP_PUT_LATE;
    if (is_tracked) {
        q.position = s != NULL && percent(rng, 50) ? s->last_request : 0;
    }
    if (is_tracked && percent(rng, 80)) { /* a resend repeats these too */
        q.pri = 5;
        q.delay = 0;
        q.ttr = 1;
    }
    if (q.op == CB_OP_RELEASE || q.op == CB_OP_BURY || q.op == CB_OP_DELETE_HERE ||
        q.op == CB_OP_PUT_RECEIVED || (q.op >= CB_OP_RESERVE_JOB && q.op <= CB_OP_TOUCH) ||
        q.op == CB_OP_KICK_JOB) {
        q.id = pick_job(rng, m, c, q.op);
    }
    return q;
}

static struct cb_command make_command(struct cb_rng *rng,
                                      const struct lockstep_profile *p,
                                      const struct model *m,
                                      uint64_t session)
{
    if (m->level >= cb_op_specs[CB_OP_NAMESPACE_CAPS].level && percent(rng, 1)) {
        return percent(rng, 60)
                   ? lockstep_caps(rng, m, cb_span_str(percent(rng, 70) ? "tube-2" : "tube-22"))
                   : add_fields(rng, p, m, session, (struct cb_command){.op = CB_OP_TUBE_PAUSE});
    }
    struct cb_command q = {.op = pick_op(rng, p)};
    bool adds_job = cb_op_is_put(q.op) || q.op == CB_OP_LOAD_JOB;
    if (m->n_jobs > p->jobs_soft_max && adds_job && percent(rng, 80)) {
        q.op = CB_OP_DELETE;
    }
    if (q.op == CB_OP_POLICIES_SET || q.op == CB_OP_REDRIVE) {
        return make_policy_operation(rng, p, m, q.op);
    }
    if (q.op == CB_OP_SCHEDULES_SET || q.op == CB_OP_SCHEDULE_STEP) {
        return make_schedule_operation(rng, p, m, q.op);
    }
    if (q.op == CB_OP_JOB_DELETE || q.op == CB_OP_JOB_BURY || q.op == CB_OP_JOB_KICK ||
        q.op == CB_OP_JOB_DELETE_REVISION || q.op == CB_OP_JOB_MOVE) {
        return make_job_operation(rng, m, q.op);
    }
    if (cb_op_specs[q.op].role == CB_ROLE_OPERATOR) {
        return make_operation(rng, p, m, q.op);
    }
    q.conn = pick_conn(rng, p, m, session);
    if (model_conn(m, session, q.conn) == NULL && percent(rng, 90)) {
        q.op = CB_OP_CONN_OPEN;
    } else if (q.op == CB_OP_CONN_OPEN) {
        q.conn = 1 + below(rng, p->conns);
    }
    const struct model_session *s = model_session(m, session);
    while (s != NULL && model_is_grave(s, q.conn)) {
        q.conn += p->conns; /* as a proxy does, which never uses a number twice */
    }
    return add_fields(rng, p, m, session, q);
}

/* ---- one item ---- */

static uint64_t pick_session(struct cb_rng *rng, const struct model *m)
{
    if (m->n_sessions == 0 || cb_rng_chance(rng, 1, 300)) {
        return 1 + below(rng, 50);
    }
    return m->sessions[below(rng, m->n_sessions)]->id;
}

static struct jsm_item
make_request(struct cb_rng *rng, const struct lockstep_profile *p, const struct model *m)
{
    uint64_t session = pick_session(rng, m);
    uint64_t number = LOCKSTEP_NEXT;
    if (cb_rng_chance(rng, 1, 100)) {
        number = below(rng, 100);
    }
    struct cb_command command = make_command(rng, p, m, session);
    if (command.op >= CB_OP_MOVE && command.op <= CB_OP_JOB_MOVE) {
        command = lockstep_move(rng, p, m, command, tube_name(below(rng, p->tubes)));
    }
    if (cb_op_specs[command.op].role == CB_ROLE_OPERATOR) {
        return (struct jsm_item){.kind = JSM_ITEM_OPERATION, .command = command};
    }
    if (command.op >= CB_OP_NAMESPACE_OPEN && command.op <= CB_OP_KICK_JOB_IN) {
        command.id = command.op != CB_OP_NAMESPACE_OPEN ? pick_job(rng, m, NULL, command.op) : 0;
        command.tube = cb_span_str(percent(rng, 70) ? "tube-2" : "tube-22");
    }
    if (command.op == CB_OP_CONN_SET && percent(rng, 50)) {
        return (struct jsm_item){.kind = JSM_ITEM_CONN, .session = session, .command = command};
    }
    return (struct jsm_item){
        .kind = JSM_ITEM_REQUEST, .session = session, .number = number, .command = command};
}

static bool is_reserved(const struct model *m, const struct model_job *j)
{
    (void)m;
    return j->state == CB_STATE_RESERVED;
}

/* Mostly from the holder of the job. The text is empty if the leader has left it out. */
static struct jsm_item
make_error(struct cb_rng *rng, const struct lockstep_profile *p, const struct model *m)
{
    const struct model_job *j = lockstep_pick_job(rng, m, is_reserved);
    bool is_holder = j != NULL && is_reserved(m, j) && percent(rng, 80);
    uint64_t session = is_holder ? j->holder->session->id : pick_session(rng, m);
    struct cb_command q = {.op = CB_OP_JOB_ERROR};
    q.conn = is_holder ? j->holder->number : pick_conn(rng, p, m, session);
    q.id = is_holder || (j != NULL && percent(rng, 70)) ? j->id : 1 + below(rng, m->last_id + 1);
    q.body = cb_span(bodies, percent(rng, 10) ? 0 : below(rng, sizeof bodies));
    return (struct jsm_item){
        .kind = JSM_ITEM_REQUEST, .session = session, .number = LOCKSTEP_NEXT, .command = q};
}

static struct jsm_item make_open(struct cb_rng *rng, const struct lockstep_profile *p)
{
    uint32_t i = below(rng, p->proxies);
    return (struct jsm_item){
        .kind = JSM_ITEM_OPEN,
        .name = proxy_name(i),
        .address = tube_name(i),
        .incarnation = {below(rng, 40), below(rng, 4)},
    };
}

static struct jsm_item make_ack(struct cb_rng *rng, const struct model *m)
{
    struct jsm_item it = {.kind = JSM_ITEM_ACK, .session = pick_session(rng, m)};
    const struct model_session *s = model_session(m, it.session);
    if (s != NULL) {
        it.number = s->acked + cb_rng_below(rng, s->last_result - s->acked + 1);
        it.number = percent(rng, 50) ? s->last_result : it.number;
        it.number += percent(rng, 2);
    }
    return it;
}

/* Most lie near what is there; they do not stay for long. */
static struct jsm_capacity some_limits(struct cb_rng *rng, const struct model *m)
{
    struct jsm_capacity l = {0};
    if (percent(rng, 40)) {
        l.jobs = m->n_jobs + below(rng, 5);
    }
    if (percent(rng, 40)) {
        l.bytes = model_body_bytes(m) + below(rng, 200);
    }
    return l;
}

static struct jsm_item make_session_item(struct cb_rng *rng,
                                         const struct lockstep_profile *p,
                                         const struct model *m,
                                         bool may_open)
{
    static const enum jsm_item_kind kinds[] = {
        JSM_ITEM_ATTACHED,    JSM_ITEM_ATTACHED, JSM_ITEM_ATTACHED, JSM_ITEM_END_SESSION,
        JSM_ITEM_RESUME,      JSM_ITEM_COUNTS,   JSM_ITEM_CAPACITY, JSM_ITEM_SPACE,
        JSM_ITEM_CLOCK,       JSM_ITEM_LEVEL,    JSM_ITEM_ATTACHED, JSM_ITEM_DETACHED,
        JSM_ITEM_LOWER_LIMITS};
    if (may_open && (m->n_sessions < p->proxies || percent(rng, 20))) {
        return make_open(rng, p);
    }
    struct jsm_item it = {.kind = kinds[below(rng, sizeof kinds / sizeof *kinds)]};
    if (it.kind == JSM_ITEM_CAPACITY) {
        it.capacity = some_limits(rng, m);
        return it;
    }
    if (it.kind == JSM_ITEM_LOWER_LIMITS) {
        if (percent(rng, 50)) {
            it.lowered.watches = below(rng, 30);
            it.lowered.remembered = below(rng, 10);
            it.lowered.idle_tubes = below(rng, 3);
        }
        return it;
    }
    if (it.kind == JSM_ITEM_SPACE) {
        it.number = percent(rng, 50);
        return it;
    }
    if (it.kind == JSM_ITEM_LEVEL) {
        it.number = below(rng, JSM_LEVEL_MAX + 1);
        it.name = cb_span_str("0.1");
        return it;
    }
    if (it.kind == JSM_ITEM_COUNTS) {
        it.counter = (enum jsm_counter)below(rng, JSM_COUNTER_COUNT);
        it.number = below(rng, 1000);
    } else if (it.kind != JSM_ITEM_RESUME && it.kind != JSM_ITEM_CLOCK) {
        it.session = pick_session(rng, m);
    }
    return it;
}

/* ---- one entry ---- */

static uint64_t
pick_stamp(struct cb_rng *rng, const struct lockstep_profile *p, const struct model *m)
{
    uint64_t due = model_next_due_ns(m);
    if (due != JSM_NEVER && due > m->now && percent(rng, p->jump_percent)) {
        static const int64_t off[] = {0, 0, 0, -1, 1, CB_NS_PER_MS, CB_NS_PER_S};
        return due + (uint64_t)off[below(rng, 7)];
    }
    switch (below(rng, 20)) {
    case 0:
        return m->now + cb_rng_below(rng, 100 * CB_NS_PER_S);
    case 1:
        return m->now / 2; /* a clock that went back */
    case 2:
    case 3:
        return m->now + CB_NS_PER_S;
    case 4:
    case 5:
        return m->now;
    default:
        return m->now + cb_rng_below(rng, 300 * CB_NS_PER_MS);
    }
}

/* The requests of a proxy that acknowledges nothing, to reach the bound on results. */
static uint32_t make_flood(struct cb_rng *rng, const struct model *m, struct jsm_item *items)
{
    uint64_t session = m->sessions[0]->id;
    uint64_t conn = 1 + below(rng, 8);
    for (uint64_t i = 1; i < 8; i++) {
        const struct model_conn *c = model_conn(m, session, i);
        conn = c != NULL && !c->waiting ? i : conn;
    }
    for (uint32_t i = 0; i < CB_ENTRY_COMMANDS_MAX; i++) {
        items[i] = (struct jsm_item){.kind = JSM_ITEM_REQUEST,
                                     .session = session,
                                     .number = LOCKSTEP_NEXT,
                                     .command = {.op = CB_OP_DELETE, .conn = conn, .id = 0}};
    }
    return CB_ENTRY_COMMANDS_MAX;
}

static uint32_t make_items(struct cb_rng *rng,
                           const struct lockstep_profile *p,
                           const struct model *m,
                           struct jsm_item *items)
{
    if (m->n_sessions > 0 && cb_rng_chance(rng, p->flood_permille, 1000)) {
        return make_flood(rng, m, items);
    }
    uint32_t n = 0;
    uint32_t wanted = percent(rng, 10) ? 0 : 1 + below(rng, p->items_max);
    if (percent(rng, 15)) {
        items[n++] = (struct jsm_item){.kind = JSM_ITEM_EXTEND_TTRS, .number = below(rng, 4000)};
    }
    bool is_limited = m->limits.jobs != 0 || m->limits.bytes != 0;
    if (is_limited && percent(rng, 10)) {
        items[n++] = (struct jsm_item){.kind = JSM_ITEM_CAPACITY};
    }
    if (m->short_of_space && percent(rng, 15)) {
        items[n++] = (struct jsm_item){.kind = JSM_ITEM_SPACE};
    }
    if (p->weights[CB_OP_LOAD_JOB] > 0 && m->level < JSM_LEVEL_MAX &&
        percent(rng, m->level < JSM_LEVEL_RECEIPTS ? 5 : 1)) {
        items[n++] =
            (struct jsm_item){.kind = JSM_ITEM_LEVEL,
                              .number = m->level < JSM_LEVEL_OPERATOR   ? JSM_LEVEL_OPERATOR
                                        : m->level < JSM_LEVEL_RECEIPTS ? JSM_LEVEL_RECEIPTS
                                                                        : JSM_LEVEL_MAX,
                              .name = cb_span_str("0.3")};
    }
    while (m->policies.n > 0 && m->n_jobs > 0 && n < 20 && percent(rng, 60)) {
        items[n++] = (struct jsm_item){.kind = JSM_ITEM_EXPIRE_JOB,
                                       .number = lockstep_pick_job(rng, m, model_is_overdue)->id};
    }
    bool may_open = true;
    while (n < wanted) {
        if (m->n_sessions == 0 || (m->n_sessions < p->proxies && percent(rng, 3)) ||
            cb_rng_chance(rng, p->session_percent, 100 + 5 * wanted)) {
            items[n] = make_session_item(rng, p, m, may_open);
            may_open = may_open && items[n].kind != JSM_ITEM_OPEN;
        } else if (m->level >= cb_op_specs[CB_OP_JOB_ERROR].level && percent(rng, 3)) {
            items[n] = make_error(rng, p, m); /* a weight would change the logs of lower levels */
        } else {
            items[n] = make_request(rng, p, m);
        }
        n++;
    }
    if (percent(rng, m->n_sessions > 0 && m->sessions[0]->full ? 3 : p->ack_percent)) {
        items[n++] = make_ack(rng, m);
    }
    return n;
}

void lockstep_generate(struct lockstep_log *log,
                       struct cb_rng *rng,
                       const struct lockstep_profile *profile,
                       const struct model *m)
{
    static struct jsm_item items[CB_ENTRY_COMMANDS_MAX + 1];
    uint64_t last = log->n == 0 ? 0 : log->entries[log->n - 1].index;
    struct lockstep_entry e = {.index = last + 1 + (percent(rng, 5) ? below(rng, 5) : 0)};
    e.index += percent(rng, 2) ? CB_CHECKPOINT_ENTRIES : 0; /* there may be a checkpoint anywhere */
    e.entry.stamp_ns = pick_stamp(rng, profile, m);
    if (m->level >= JSM_LEVEL_ALLOWANCE && percent(rng, 50)) {
        e.entry.allowance = (struct jsm_allowance){true, (uint16_t)below(rng, 4)};
    }
    e.entry.n_items = make_items(rng, profile, m, items);
    e.items = cb_memdup(items, e.entry.n_items * sizeof *items);
    e.numbered = cb_malloc((e.entry.n_items + 1) * sizeof *items);
    e.entry.items = e.numbered;
    log->entries = cb_realloc(log->entries, (log->n + 1) * sizeof *log->entries);
    log->entries[log->n++] = e;
}
