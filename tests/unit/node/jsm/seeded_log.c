#include "unit/node/jsm/seeded_log.h"

#include "common/base/cb_caps.h"
#include "common/base/cb_math.h"
#include "node/jsm/jsm_schedule.h"
#include "unit/node/jsm/seeded_log_choice.h"

static struct cb_buf *new_text(struct seeded_log *l)
{
    CB_ASSERT(l->n_texts < COUNT(l->texts));
    cb_buf_clear(&l->texts[l->n_texts]);
    return &l->texts[l->n_texts++];
}

static void add(struct seeded_log *l, struct jsm_item item)
{
    CB_ASSERT(l->n_items < SEEDED_ITEMS);
    l->items[l->n_items++] = item;
}

/* Now and then an item comes before its feature level, which must then ignore it. */
static bool may_use(struct seeded_log *l, uint32_t level)
{
    return level <= l->last_level && (level <= jsm_level(l->machine) || percent(l, 5));
}

/* ---- arguments ---- */

static const char *const tubes[SEEDED_TUBES] = {
    "default", "a", "n/a", "ab", "n/default", "n/b", "c",  "d",  "e",  "f",  "g",  "h",
    "i",       "j", "k",   "l",  "m",         "o1",  "o2", "o3", "o4", "o5", "o6", "o7"};

static struct cb_span any_tube(struct seeded_log *l)
{
    return cb_span_str(tubes[below(l, l->n_tubes)]);
}

static uint32_t any_seconds(struct seeded_log *l)
{
    return percent(l, 60) ? 0 : below(l, l->seconds_max + 1);
}

static uint32_t any_priority(struct seeded_log *l)
{
    static const uint32_t priorities[] = {0, 5, 5, 5, 5, 1023, 1024, UINT32_MAX};
    return priorities[below(l, COUNT(priorities))];
}

static uint32_t any_state(struct seeded_log *l)
{
    static const uint32_t states[] = {CB_STATE_READY, CB_STATE_DELAYED, CB_STATE_BURIED};
    return states[below(l, COUNT(states))];
}

/* Most have a unique key in `k` and a group in `g`. Some are long enough to be evicted. */
static struct cb_span any_body(struct seeded_log *l)
{
    static const char *const others[] = {
        "", "plain", "{\"body\":\"\\\\RedeliveryStamp\",\"k\":1}",
        "{\"body\":\"\\\\RedeliveryStamp \\\\SentToFailureTransportStamp\",\"g\":1}"};
    if (percent(l, 15)) {
        return cb_span_str(others[below(l, COUNT(others))]);
    }
    struct cb_buf *text = new_text(l);
    uint32_t key = below(l, 3);
    uint32_t group = percent(l, 70) ? key : below(l, 5);
    const char *mark = l->last_level >= JSM_LEVEL_KEPT_MOVES && percent(l, 25) ? ",\"z\":true" : "";
    cb_buf_printf(text, "{\"k\":%u,\"g\":%u%s}%*s", key, group, mark, percent(l, 25) ? 70 : 0, "");
    return cb_buf_span(text);
}

/* Prefers a job in one of these states. `view` is zeroed if the job does not exist. */
static uint64_t any_job(struct seeded_log *l, unsigned states, struct jsm_job_view *view)
{
    uint64_t id = 0;
    for (int tries = 0; tries < 12; tries++) {
        id = l->jobs[below(l, SEEDED_JOBS)];
        *view = (struct jsm_job_view){0};
        if (jsm_read_job(l->machine, id, view) && (states & JSM_STATE_BIT(view->state)) != 0) {
            break;
        }
    }
    return id;
}

/* ---- operators ---- */

static struct cb_policy_value any_value(struct seeded_log *l, enum cb_policy_key key)
{
    struct cb_policy_value v = {.is_set = true, .n = 1 + below(l, 4)};
    switch ((int)key) {
    case CB_POLICY_DEAD_LETTER:
        return (struct cb_policy_value){.is_set = true, .n = 1, .text = any_tube(l)};
    case CB_POLICY_UNIQUE:
        return (struct cb_policy_value){.is_set = true, .n = 1, .text = cb_span("k", v.n > 1)};
    case CB_POLICY_GROUP:
        return (struct cb_policy_value){.is_set = true, .n = 1, .text = cb_span_str("g")};
    case CB_POLICY_GROUP_LAST:
        return (struct cb_policy_value){.is_set = true, .n = 1, .text = cb_span_str("z")};
    case CB_POLICY_COUNT_RELEASES:
        v.n = v.n > 1 && l->last_level >= JSM_LEVEL_KEPT_MOVES ? CB_COUNT_RELEASES_ERRORS
                                                               : CB_COUNT_RELEASES_NO;
        break;
    case CB_POLICY_ON_DUPLICATE:
    case CB_POLICY_ORDERED:
    case CB_POLICY_TURNS:
        v.n = 1;
        break;
    case CB_POLICY_BACKOFF:
        v.second = v.n + below(l, 8);
        break;
    case CB_POLICY_GROUP_RATE:
    case CB_POLICY_RATE:
        v.second = percent(l, 30) ? 60 : 1;
        v.n *= v.second > 1 ? 4 : 1;
        break;
    case CB_POLICY_MAX_JOBS:
    case CB_POLICY_DEDUP_WINDOW:
    case CB_POLICY_RESEND_WINDOW:
        v.n *= 6;
        break;
    case CB_POLICY_MAX_BYTES:
        v.n *= 200;
        break;
    default:
        break;
    }
    return v;
}

static struct cb_span any_policies(struct seeded_log *l)
{
    static const char *const patterns[] = {"*", "a*", "a", "default", "n/*"}; /* sorted */
    struct cb_buf *text = new_text(l);
    for (size_t i = 0; i < COUNT(patterns); i++) {
        struct cb_policy p = {.pattern = cb_span_str(patterns[i])};
        bool is_used = percent(l, i == 0 ? 85 : 25);
        for (unsigned key = 0; is_used && key < keys_end(l); key++) {
            bool is_preferred = (l->keys >> key & 1) != 0;
            if (may_use(l, cb_policy_specs[key].level) && percent(l, is_preferred ? 80 : 6)) {
                p.values[key] = percent(l, 5) ? (struct cb_policy_value){.is_set = true}
                                              : any_value(l, (enum cb_policy_key)key);
            }
        }
        if (p.values[CB_POLICY_GROUP_LAST].n > 0 && percent(l, 95)) { /* or the set is refused */
            p.values[CB_POLICY_GROUP] = any_value(l, CB_POLICY_GROUP);
            p.values[CB_POLICY_ORDERED] = (struct cb_policy_value){.is_set = true};
            p.values[CB_POLICY_UNIQUE] = (struct cb_policy_value){.is_set = true};
        }
        p.values[CB_POLICY_KEEP] = p.values[CB_POLICY_TURNS]; /* only stored jobs show it */
        cb_policy_encode(text, &p);
    }
    return cb_buf_span(text);
}

static struct cb_span any_schedules(struct seeded_log *l)
{
    struct cb_buf *text = new_text(l);
    for (int i = 0; i < 4; i++) {
        struct cb_schedule s = {.name = cb_span(&"abcd"[i], 1), .ttr = 2};
        s.tube = percent(l, 80) ? any_tube(l) : CB_SPAN_NULL;
        s.every_s = 60 * (1 + below(l, 2));
        s.skips_overlap = percent(l, 50);
        s.is_paused = percent(l, 15);
        s.body = cb_span_str(percent(l, 50) ? "{{time}} {{uuid}}" : "{\"k\":1,\"g\":1}");
        if (l->last_level >= JSM_LEVEL_ORDER && percent(l, 20)) {
            s.max_late_s = below(l, 3);
            s.every_s = 0;
            s.cron = cb_span_str(s.max_late_s == 0 ? "0 0 L * *" : "@daily");
        }
        if (percent(l, 40)) {
            cb_schedule_put(text, &s);
        }
    }
    return cb_buf_span(text);
}

static struct cb_span any_schedule_step(struct seeded_log *l)
{
    uint32_t n = jsm_read_schedules(l->machine)->n;
    struct cb_buf *text = new_text(l);
    if (n > 0) {
        const struct jsm_schedule_view *s = jsm_read_schedule(l->machine, below(l, n));
        struct cb_schedule_step step = {.name = s->definition.name,
                                        .time_s = s->progress.cursor_s + 1,
                                        .next_s = s->progress.cursor_s + 2};
        step.kind = below(l, CB_STEP_MANUAL + 1);
        step.missed = below(l, 2);
        if (l->last_level >= JSM_LEVEL_ORDER && percent(l, 20)) {
            step.kind = CB_STEP_MISS;
        }
        step.token = below(l, 2);
        step.expected = step.kind == CB_STEP_MANUAL ? s->progress.counts[CB_SCHEDULE_MANUAL]
                                                    : s->progress.revision;
        step.expected += percent(l, 15);
        cb_schedule_step_put(text, &step);
    }
    return cb_buf_span(text);
}

static struct cb_span any_extras(struct seeded_log *l)
{
    struct cb_extras x = {.attempts = below(l, 3)};
    x.failure = below(l, 2);
    x.origin = percent(l, 30) ? any_tube(l) : CB_SPAN_NULL;
    x.due_age_ns = below(l, 2) * CB_NS_PER_S;
    if (jsm_level(l->machine) >= 6 && percent(l, 50)) {
        x.group = cb_span(&"125"[below(l, 3)], 1);
        x.place = percent(l, 30) ? 0 : below(l, 3000);
    }
    struct cb_buf *text = new_text(l);
    cb_extras_put(text, &x, l->last_level);
    return cb_buf_span(text);
}

static void set_load_fields(struct seeded_log *l, struct cb_command *c)
{
    const struct cb_progress *p = jsm_read_source(l->machine, c->token);
    const struct cb_progress at = p != NULL ? *p : (struct cb_progress){0};
    c->position = at.position + (percent(l, 80) ? 1 : below(l, 3));
    c->tube = any_tube(l);
    c->delay = below(l, l->seconds_max + 1);
    if (c->op == CB_OP_LOAD_JOB) {
        c->id = at.ids_from + below(l, at.ids_below - at.ids_from + 1);
        c->state = any_state(l);
        c->pri = any_priority(l);
        c->ttr = below(l, l->seconds_max + 1);
        c->age_ns = below(l, percent(l, 50) ? 3 : 100000) * CB_NS_PER_S;
        c->left_ns = below(l, 3) * CB_NS_PER_S;
        c->reserves = below(l, 2);
        c->timeouts = percent(l, 20);
        c->releases = below(l, 2);
        c->body = any_body(l);
        c->note = cb_span("note", below(l, 3));
        c->extras = percent(l, 50) ? any_extras(l) : CB_SPAN_NULL;
    }
}

/* Sets the id, tube and kicks of a job, and returns its `reserves`. */
static uint32_t name_job(struct seeded_log *l, struct cb_command *c, unsigned states)
{
    struct jsm_job_view job;
    c->id = any_job(l, states, &job);
    cb_buf_append(new_text(l), job.tube.ptr, job.tube.len);
    c->tube = job.id != 0 ? cb_buf_span(&l->texts[l->n_texts - 1]) : any_tube(l);
    c->kicks = job.kicks;
    c->position = c->op == CB_OP_JOB_DELETE_REVISION ? job.revision : 0;
    return job.reserves;
}

static void add_operation(struct seeded_log *l, enum cb_op op)
{
    struct cb_command c = {.op = op};
    switch ((int)op) {
    case CB_OP_POLICIES_SET:
        c.position = jsm_read_policies_version(l->machine) + percent(l, 5);
        c.body = any_policies(l);
        break;
    case CB_OP_SCHEDULES_SET:
        c.position = jsm_read_schedules(l->machine)->version + percent(l, 5);
        c.body = any_schedules(l);
        break;
    case CB_OP_SCHEDULE_STEP:
        c.body = any_schedule_step(l);
        break;
    case CB_OP_JOB_DELETE:
    case CB_OP_JOB_DELETE_REVISION:
    case CB_OP_JOB_BURY:
    case CB_OP_JOB_KICK:
        c.reserves = name_job(l, &c, JSM_STATES_ALL);
        c.count = percent(l, 80) ? JSM_STATES_ALL : below(l, 32);
        if (l->last_level >= jsm_rule_level(JSM_RULE_SEEN_RESERVES) && percent(l, 30)) {
            c.count |= CB_SEEN_RESERVES;
            c.reserves += percent(l, 50);
        }
        break;
    case CB_OP_JOB_MOVE:
        c.reserves =
            name_job(l, &c, JSM_STATE_BIT(CB_STATE_READY) | JSM_STATE_BIT(CB_STATE_DELAYED));
        c.count = JSM_STATES_ALL | CB_SEEN_RESERVES | below(l, 4) * CB_MOVE_PRIORITY;
        c.pri = any_priority(l);
        c.position = jsm_stamp_ns(l->machine) + any_seconds(l) * CB_NS_PER_S;
        c.note = percent(l, 60) ? any_tube(l) : CB_SPAN_NULL;
        break;
    case CB_OP_REDRIVE:
        (void)name_job(l, &c, JSM_STATE_BIT(percent(l, 50) ? CB_STATE_BURIED : CB_STATE_READY));
        c.note = percent(l, 60) ? cb_span_str(tubes[below(l, COUNT(tubes))]) : CB_SPAN_NULL;
        break;
    case CB_OP_TUBE_PAUSE:
    case CB_OP_GROUP_PAUSE:
        c.tube = any_tube(l);
        c.delay = any_seconds(l);
        break;
    case CB_OP_PATTERN_PAUSE:
        c.delay = percent(l, 40) ? 0 : any_seconds(l);
        break;
    case CB_OP_NAMESPACE_CAPS:
        c.tube = cb_span_str(percent(l, 90) ? "n" : "m");
        c.id = below(l, 12);
        c.position = 100 * below(l, 4);
        c.count = below(l, CB_CAPS_FLAGS + 1);
        break;
    case CB_OP_LEASE:
        c.token = below(l, 2);
        c.id = below(l, 3);
        c.delay = below(l, 4);
        break;
    case CB_OP_RAISE_NEXT_ID:
    case CB_OP_LOAD_BEGIN:
        c.token = op == CB_OP_LOAD_BEGIN ? below(l, 3) : 0;
        c.id = jsm_read_next_id(l->machine) + below(l, 12) - 1;
        c.count = op != CB_OP_LOAD_BEGIN ? 0 : percent(l, 80) ? UINT32_MAX : 0;
        break;
    default:
        c.token = below(l, 3);
        if (op != CB_OP_LOAD_FIND) {
            set_load_fields(l, &c);
        }
    }
    if (op == CB_OP_GROUP_PAUSE || op == CB_OP_LOAD_GROUP_PAUSE) {
        c.body = cb_span(&"012"[below(l, 3)], 1);
    }
    if (op == CB_OP_PATTERN_PAUSE || op == CB_OP_LOAD_PATTERN_PAUSE) {
        static const char *const patterns[] = {"*", "d*", "default*", "n*", "n/*", "a*"};
        c.tube = CB_SPAN_NULL;
        c.pattern = cb_span_str(patterns[below(l, COUNT(patterns))]);
    }
    add(l, (struct jsm_item){.kind = JSM_ITEM_OPERATION, .command = c});
}

/* ---- clients ---- */

static struct cb_span any_tube_list(struct seeded_log *l)
{
    struct cb_tube_list list = {.used = any_tube(l)};
    do {
        struct cb_span tube = any_tube(l);
        if (cb_tube_list_find(&list, tube) == list.n_watched) {
            list.watched[list.n_watched++] = tube;
        }
    } while (percent(l, l->n_tubes > 8 ? 90 : 60) && list.n_watched < 16);
    struct cb_buf *text = new_text(l);
    cb_tube_list_format(&list, text);
    return cb_buf_span(text);
}

/* Sets the fields that the operation has. */
static struct cb_command any_command(struct seeded_log *l,
                                     const struct seeded_proxy *p,
                                     const struct seeded_conn *conn,
                                     enum cb_op op)
{
    uint64_t fields = cb_op_specs[op].fields;
    struct cb_command c = {.op = op, .conn = conn->number};
    struct jsm_job_view job = {0};
    bool is_own = op == CB_OP_RELEASE || op == CB_OP_BURY || op == CB_OP_TOUCH ||
                  op == CB_OP_RESERVE_AGAIN || op == CB_OP_JOB_ERROR ||
                  (op == CB_OP_DELETE && percent(l, 70));
    bool is_usual = cb_op_is_put(op) && percent(l, 70); /* a resend repeats all arguments */
    if ((fields & CB_FIELD_BIT(id)) != 0) {
        c.id = is_own && conn->n_held > 0
                   ? conn->held[(conn->n_held - 1 - below(l, cb_min(conn->n_held, 2))) % 8]
                   : any_job(l, JSM_STATES_ALL & ~JSM_STATE_BIT(CB_STATE_RESERVED), &job);
    }
    if ((fields & CB_FIELD_BIT(state)) != 0) {
        bool is_known = job.id != 0 && job.state != CB_STATE_RESERVED;
        c.state = is_known && percent(l, 80) ? job.state : any_state(l);
    }
    if ((fields & CB_FIELD_BIT(tube)) != 0) {
        bool is_namespace =
            (op >= CB_OP_NAMESPACE_OPEN && op <= CB_OP_KICK_JOB_IN) || op == CB_OP_MOVE_IN;
        c.tube = is_namespace ? cb_span_str("n") : any_tube(l);
    }
    if ((fields & CB_FIELD_BIT(position)) != 0 && percent(l, 60)) {
        c.position = cb_excess(p->last_request + 1, below(l, 12));
    }
    c.pri = (fields & CB_FIELD_BIT(pri)) == 0 ? 0 : is_usual ? 5 : any_priority(l);
    c.delay = (fields & CB_FIELD_BIT(delay)) == 0 || is_usual ? 0 : any_seconds(l);
    if (cb_op_is_put(op)) {
        c.ttr = is_usual ? l->seconds_max : below(l, l->seconds_max + 1);
        c.age_ns = percent(l, 10) ? below(l, 2 * CB_NS_PER_S) : 0;
        c.body = any_body(l);
        c.left_ns = op == CB_OP_PUT_LATE ? below(l, 10) * CB_NS_PER_S : 0;
    } else if (op == CB_OP_CONN_SET) {
        c.body = any_tube_list(l);
        c.note = cb_span("peer", below(l, 5));
    } else if (op == CB_OP_MOVE || op == CB_OP_MOVE_IN) {
        c.count = below(l, 4) * CB_MOVE_PRIORITY;
    } else if ((fields & CB_FIELD_BIT(count)) != 0) {
        c.count = op == CB_OP_RESERVE_WITH_TIMEOUT ? any_seconds(l)
                  : percent(l, 40)                 ? 1000
                                                   : below(l, 8);
    }
    return c;
}

static void add_request(struct seeded_log *l, struct seeded_proxy *p, struct cb_command c)
{
    bool is_close = c.op == CB_OP_CONN_CLOSE;
    if ((is_close || c.op == CB_OP_CONN_SET) && jsm_level(l->machine) >= 3 && percent(l, 30)) {
        add(l, (struct jsm_item){.kind = JSM_ITEM_CONN, .session = p->session, .command = c});
        return;
    }
    bool is_repeated = below(l, 200) == 0 && p->last_request > 0;
    p->last_request += !is_repeated;
    add(l, (struct jsm_item){.kind = JSM_ITEM_REQUEST,
                             .session = p->session,
                             .number = p->last_request,
                             .command = c});
}

static enum cb_op any_op(struct seeded_log *l)
{
    uint32_t sum = 0;
    for (uint32_t op = 0; op < CB_OP_END; op++) {
        sum += l->weights[op];
    }
    for (;;) {
        uint32_t op = 0;
        for (uint32_t at = below(l, sum); at >= l->weights[op]; op++) {
            at -= l->weights[op];
        }
        if (op == CB_OP_NAMESPACE_OPEN || may_use(l, cb_op_specs[op].level)) {
            bool is_full = jsm_job_count(l->machine) > l->jobs_max && cb_op_is_put(op);
            return is_full && percent(l, 80) ? CB_OP_DELETE : (enum cb_op)op;
        }
    }
}

static void add_command(struct seeded_log *l)
{
    enum cb_op op = any_op(l);
    struct seeded_proxy *p = &l->proxies[percent(l, 50) ? 0 : below(l, SEEDED_PROXIES)];
    struct seeded_conn *conn = &p->conns[below(l, l->n_conns)];
    if (cb_op_specs[op].role == CB_ROLE_OPERATOR) {
        add_operation(l, op);
        return;
    }
    if (p->session == 0) {
        return;
    }
    if (conn->number == 0) {
        *conn = (struct seeded_conn){.number = ++p->last_conn};
        op = jsm_level(l->machine) >= 3 && percent(l, 50) ? CB_OP_CONN_SET : CB_OP_CONN_OPEN;
    } else if (conn->is_waiting && op > CB_OP_CONN_CLOSE && percent(l, 70)) {
        return;
    }
    add_request(l, p, any_command(l, p, conn, op));
    conn->is_waiting |= op == CB_OP_RESERVE || op == CB_OP_RESERVE_WITH_TIMEOUT;
    if (op == CB_OP_CONN_CLOSE || op == CB_OP_CONN_ABORT || op == CB_OP_CONN_DROP) {
        conn->number = percent(l, 95) ? 0 : conn->number;
    }
}

/* ---- the leader ---- */

/* Quotas and tags occur at every feature level, and the earlier ones must ignore them. */
static void add_leader_item(struct seeded_log *l)
{
    const struct seeded_proxy *p = &l->proxies[below(l, SEEDED_PROXIES)];
    struct jsm_item item = {.session = cb_max(p->session, 1)};
    uint32_t choice = below(l, 16);
    if (choice < 2) {
        item.kind = JSM_ITEM_END_SESSION;
    } else if (choice < 4) {
        item = (struct jsm_item){.kind = choice == 2 ? JSM_ITEM_RESUME : JSM_ITEM_CLOCK};
    } else if (choice < 8 && may_use(l, 3)) {
        item.kind = JSM_ITEM_DETACHED;
    } else if (choice < 9) {
        item = (struct jsm_item){.kind = JSM_ITEM_COUNTS, .number = 3};
        item.counter = below(l, cb_counter_count(l->last_level));
    } else if (choice < 10) {
        item = (struct jsm_item){.kind = JSM_ITEM_SPACE, .number = 1};
    } else if (choice < 11) {
        item = (struct jsm_item){.kind = JSM_ITEM_CAPACITY};
        item.capacity.jobs = percent(l, 50) ? jsm_job_count(l->machine) + 2 : 0;
        item.capacity.bytes = percent(l, 50) ? jsm_body_bytes(l->machine) + 40 : 0;
    } else if (choice < 13) {
        item = (struct jsm_item){.kind = JSM_ITEM_LOWER_LIMITS};
        item.lowered.watches = below(l, 60);
        item.lowered.remembered = below(l, 8);
        item.lowered.idle_tubes = below(l, 3);
    } else {
        item.kind = JSM_ITEM_TAG;
        item.number = 1 + below(l, 9);
    }
    add(l, item);
}

/* Ends the conditions under which little happens. */
static void add_recoveries(struct seeded_log *l)
{
    const struct jsm_capacity limits = jsm_capacity_now(l->machine);
    if (jsm_is_short_of_space(l->machine) && percent(l, 25)) {
        add(l, (struct jsm_item){.kind = JSM_ITEM_SPACE});
    }
    if ((limits.jobs | limits.bytes) != 0 && percent(l, 15)) {
        add(l, (struct jsm_item){.kind = JSM_ITEM_CAPACITY});
    }
    for (const struct seeded_proxy *p = l->proxies; p < l->proxies + SEEDED_PROXIES; p++) {
        const struct jsm_session *s = jsm_session_get(l->machine, p->session);
        if (s != NULL && (jsm_session_is_suspended(s) || jsm_session_is_detached(s)) &&
            percent(l, 20)) {
            add(l, (struct jsm_item){.kind = JSM_ITEM_ATTACHED, .session = p->session});
        }
        if (s != NULL && percent(l, 30)) {
            uint64_t number = cb_excess(p->last_result + 2, below(l, 4)) + 1;
            add(l,
                (struct jsm_item){.kind = JSM_ITEM_ACK, .session = p->session, .number = number});
        }
    }
}

static void add_raise(struct seeded_log *l)
{
    bool is_early = l->n_entries == 0 || l->n_entries == l->raise_at / 2;
    uint32_t level = l->n_entries == l->raise_at ? l->last_level : 0;
    if (level == 0 && is_early && l->last_level > 2) {
        level = percent(l, 60) ? l->last_level - 1 : 1 + below(l, l->last_level - 1);
    }
    if (level > 1) {
        add(l,
            (struct jsm_item){.kind = JSM_ITEM_LEVEL, .number = level, .name = cb_span_str("v")});
    }
}

static void read_results(struct seeded_log *l, struct seeded_proxy *p, const struct jsm_session *s)
{
    struct jsm_result r;
    for (; jsm_session_result(s, p->last_result + 1, &r); p->last_result++) {
        if (r.outcome == JSM_INSERTED || r.outcome == JSM_RESERVED) {
            l->jobs[r.id % SEEDED_JOBS] = r.id;
        }
        for (struct seeded_conn *c = p->conns; c < p->conns + SEEDED_CONNS; c++) {
            c->is_waiting = c->is_waiting && c->number != r.conn;
            if (c->number == r.conn && r.outcome == JSM_RESERVED) {
                c->held[c->n_held++ % 8] = r.id;
            }
        }
    }
    p->last_result = jsm_session_last_result(s);
    p->last_request = jsm_session_last_request(s);
}

static struct cb_span proxy_name(uint32_t i)
{
    return cb_span(&"pqr"[i], 1);
}

/* Reads the results of the last entry, and opens a session if one is missing. */
static void follow_sessions(struct seeded_log *l)
{
    uint32_t opened = below(l, 150);
    for (uint32_t i = 0; i < SEEDED_PROXIES; i++) {
        const struct jsm_session *s = jsm_session_find(l->machine, proxy_name(i));
        uint64_t id = s != NULL ? jsm_session_id(s) : 0;
        if (id != l->proxies[i].session) {
            l->proxies[i] = (struct seeded_proxy){.session = id};
        }
        if (s != NULL) {
            read_results(l, &l->proxies[i], s);
        } else {
            opened = i;
        }
    }
    if (opened < SEEDED_PROXIES) {
        struct jsm_item open = {.kind = JSM_ITEM_OPEN, .name = proxy_name(opened)};
        open.address = cb_span("host", below(l, 5));
        open.incarnation.started_ns = percent(l, 80) ? l->n_entries : 0;
        add(l, open);
    }
}

static uint64_t next_stamp_ns(struct seeded_log *l)
{
    uint64_t now_ns = jsm_stamp_ns(l->machine);
    uint32_t choice = below(l, 100);
    return choice == 0   ? now_ns / 2
           : choice == 1 ? now_ns + below(l, 40) * CB_NS_PER_S
           : choice < 20 ? now_ns
                         : now_ns + below(l, 3) * l->tick_ns;
}

struct jsm_entry seeded_log_next(struct seeded_log *l, const struct jsm *m, uint64_t *index)
{
    struct jsm_job_view job;
    l->machine = m;
    l->n_items = l->n_texts = 0;
    if (percent(l, 3)) {
        add_leader_item(l);
    } else if (l->last_level >= JSM_LEVEL_MOVE && percent(l, 15)) {
        add(l, (struct jsm_item){.kind = JSM_ITEM_EXTEND_TTRS, .number = below(l, 4000)});
    } else if (l->last_level >= JSM_LEVEL_KEPT_MOVES && l->n_entries % 100 >= 60) {
        /* Only a lasting extension lets reserves meet TTRs that have run out. */
        add(l, (struct jsm_item){.kind = JSM_ITEM_EXTEND_TTRS, .number = 60000});
    }
    add_raise(l);
    follow_sessions(l);
    if (jsm_level(m) >= 3 && jsm_read_policies(m)->n == 0 && l->keys != 0 && percent(l, 30)) {
        add_operation(l, CB_OP_POLICIES_SET);
    }
    for (uint32_t n = below(l, l->items_max + 1); n > 0; n--) {
        add_command(l);
    }
    if (jsm_level(m) >= 3 && percent(l, 20)) {
        uint64_t id = any_job(l, JSM_STATE_BIT(CB_STATE_READY), &job);
        add(l, (struct jsm_item){.kind = JSM_ITEM_EXPIRE_JOB, .number = cb_max(id, 1)});
    }
    add_recoveries(l);
    struct jsm_allowance allowance = {jsm_level(m) >= JSM_LEVEL_ALLOWANCE && percent(l, 50), 0};
    allowance.steps = allowance.is_set ? (uint16_t)below(l, 4) : 0;
    l->n_entries++;
    *index = jsm_index(m) + (percent(l, 2) ? 5000 : 1); /* some entries are checkpoints */
    return (struct jsm_entry){.stamp_ns = next_stamp_ns(l),
                              .items = l->items,
                              .n_items = l->n_items,
                              .checksum = (uint32_t)*index,
                              .allowance = allowance};
}
