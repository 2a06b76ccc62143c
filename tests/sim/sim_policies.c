/* An operator who keeps changing the policies and the caps of namespaces, pauses tubes and redrives
 * failed jobs, under all faults. sim_oracle_policy.c checks the limits. */
#include <stdio.h>

#include "common/base/cb_caps.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "model/lockstep_policy.h"
#include "sim/sim_client_internal.h"
#include "sim/sim_faults_internal.h"

#define TUBES 4
#define BODIES 4
#define NAMESPACE "n"
#define BODY_SIZE 100 /* long enough to be evicted from the body cache */

struct call {
    struct sim_node *node;
    struct cb_command command;
    uint64_t sent_ns;
    struct cb_buf bytes; /* which the command borrows */
};

static void call_destroy(void *arg)
{
    struct call *c = arg;
    cb_buf_fini(&c->bytes);
    cb_free(c);
}

static void count_keep(struct sim *s)
{
    const struct cb_policies *set = &sim_oracle_model(s->oracle)->policies;
    for (uint32_t i = 0; i < set->n; i++) {
        s->counters.policies_with_keep += set->all[i].values[CB_POLICY_KEEP].n > 0;
    }
}

static void on_replies(void *owner, const struct cb_reply *replies, uint32_t n)
{
    struct call *c = owner;
    struct sim *s = c->node->sim;
    if (replies != NULL && n == 1 && replies[0].code == CB_REPLY_DONE) {
        if (c->command.op == CB_OP_POLICIES_SET) {
            s->counters.policies_set++;
            count_keep(s);
            sim_apps_begin(s, c->sent_ns);
        }
        s->counters.jobs_redriven += c->command.op == CB_OP_REDRIVE;
        s->counters.caps_set += c->command.op == CB_OP_NAMESPACE_CAPS;
        s->counters.tubes_paused += c->command.op == CB_OP_TUBE_PAUSE;
        s->counters.patterns_paused += c->command.op == CB_OP_PATTERN_PAUSE;
    }
    call_destroy(c);
}

static void on_arrival(void *arg)
{
    struct call *c = arg;
    struct cb_buf why = CB_BUF_NULL;
    if (proposer_call(core_proposer(c->node->core), &c->command, NULL, 1, on_replies, c, &why) !=
        PROPOSER_CALL_TAKEN) {
        call_destroy(c);
    }
    cb_buf_fini(&why);
}

static struct cb_span tube_name(struct sim *s, uint16_t i)
{
    (void)sc_tube_number(s->shared, i); /* clients may meet it, and the drain visits it */
    return cb_span_str(sc_tube_name(s->shared, i));
}

/* Random policies change too often to keep many idle tubes or remembered puts. */
static void encode_long_periods(struct cb_buf *out)
{
    const struct cb_policy p = {
        .pattern = cb_span_str("*"),
        .values = {[CB_POLICY_RATE] = {.is_set = true, .n = 1000, .second = 30},
                   [CB_POLICY_DEDUP_WINDOW] = {.is_set = true, .n = 60},
                   [CB_POLICY_EXPIRE] = {.is_set = true, .n = 3}}};
    cb_policy_encode(out, &p);
}

/* Random policies rarely let a put change a job's revision. */
static void encode_updates(struct sim *s, struct cb_buf *out)
{
    struct cb_policy p = {
        .pattern = cb_span_str("*"),
        .values = {[CB_POLICY_UNIQUE] = {.is_set = true, .n = 1},
                   [CB_POLICY_ON_DUPLICATE] = {.is_set = true, .n = 1},
                   [CB_POLICY_RESEND_WINDOW] = {.is_set = true, .n = sim_between(s, 0, 2)}}};
    if (sim_one_in(s, 2)) {
        p.values[CB_POLICY_DEBOUNCE] =
            (struct cb_policy_value){.is_set = true, .n = sim_between(s, 1, 2)};
        /* A key then occurs in two groups, and its job gets a new id. */
        p.values[CB_POLICY_UNIQUE].text = cb_span_str(s->options.seed % 4 == 0 ? "a.b" : "");
    }
    cb_policy_encode(out, &p);
}

static bool has_groups(const struct sim *s)
{
    return s->options.seed % 2 == 0;
}

/* Random policies rarely let a gate close, so these give one to all tubes. Narrower patterns keep
 * their random keys. */
static void add_gates(struct sim *s, struct cb_buf *bytes)
{
    struct cb_policies set;
    if (cb_policies_decode(&set, cb_buf_span(bytes)) == CB_POLICIES_OK) {
        const struct cb_policy *wide = cb_policies_find(&set, cb_span_str("*"));
        struct cb_policy p = wide != NULL ? *wide : (struct cb_policy){.pattern = cb_span_str("*")};
        uint64_t rate = sim_between(s, 0, 6);
        p.values[CB_POLICY_GROUP] =
            (struct cb_policy_value){.is_set = true, .n = 1, .text = cb_span_str("c")};
        p.values[CB_POLICY_GROUP_BACKOFF] =
            (struct cb_policy_value){.is_set = true, .n = sim_between(s, 0, 3)};
        p.values[CB_POLICY_GROUP_RATE] = (struct cb_policy_value){
            .is_set = true, .n = rate, .second = rate > 0 ? sim_between(s, 1, 3) : 0};
        cb_buf_clear(bytes);
        cb_policy_encode(bytes, &p);
        for (uint32_t i = wide != NULL; i < set.n; i++) {
            cb_policy_encode(bytes, &set.all[i]);
        }
    }
    cb_policies_fini(&set);
}

static void fill_random(struct sim *s, struct call *c)
{
    const struct model *m = sim_oracle_model(s->oracle);
    const struct model_job *j = lockstep_pick_job(&s->rng, m, lockstep_has_failed);
    struct cb_span tubes[TUBES];
    for (uint16_t i = 0; i < TUBES; i++) {
        tubes[i] = tube_name(s, i);
    }
    if (!s->faults_are_over && j != NULL && m->policies.n > 0 && !sim_one_in(s, 8)) {
        cb_buf_append(&c->bytes, j->tube->name.ptr, j->tube->name.len);
        c->command = (struct cb_command){.op = CB_OP_REDRIVE,
                                         .id = j->id,
                                         .tube = cb_buf_span(&c->bytes),
                                         .kicks = j->kicks,
                                         .note = sim_one_in(s, 4) ? tubes[0] : CB_SPAN_NULL};
        return;
    }
    if (!s->faults_are_over && s->options.keeps_much) {
        encode_long_periods(&c->bytes);
    } else if (!s->faults_are_over && sim_one_in(s, 4)) {
        encode_updates(s, &c->bytes);
    } else if (!s->faults_are_over) {
        lockstep_policies(&s->rng, tubes, TUBES, (uint32_t)m->level, &c->bytes);
    }
    if (!s->faults_are_over && has_groups(s) && !sim_one_in(s, 5)) {
        add_gates(s, &c->bytes);
    }
    c->command = (struct cb_command){
        .op = CB_OP_POLICIES_SET, .position = m->policies_version, .body = cb_buf_span(&c->bytes)};
}

/* Returns false if the operator has nothing to do now. */
static bool fill(struct sim *s, struct call *c)
{
    const struct model *m = sim_oracle_model(s->oracle);
    if (s->options.has_apps) {
        bool is_due = sim_apps_policies(s, &c->bytes);
        c->command = (struct cb_command){.op = CB_OP_POLICIES_SET,
                                         .position = m->policies_version,
                                         .body = cb_buf_span(&c->bytes)};
        return is_due;
    }
    fill_random(s, c);
    return !s->faults_are_over || m->policies.n > 0;
}

static bool fill_for_schedules(struct sim *s, struct call *c)
{
    return s->options.has_policies && sim_schedules_fill(s, &c->command, &c->bytes);
}

static bool has_namespace(const struct sim *s)
{
    return s->options.has_policies && s->options.seed % 3 == 0;
}

/* The clients stay on an ordinary listener, and use the tubes' full names. */
static void move_tubes_into_namespace(struct sim_client_shared *shared)
{
    for (unsigned i = 2; i < SC_TUBES_MAX; i += 2) {
        (void)snprintf(shared->tube_names[i], sizeof(shared->tube_names[i]), NAMESPACE "/%u", i);
    }
    memcpy(shared->tube_names[1], NAMESPACE "/default", sizeof(NAMESPACE "/default"));
}

static bool fill_for_namespace(struct sim *s, struct call *c)
{
    const struct model *m = sim_oracle_model(s->oracle);
    const struct cb_caps none = {.ns = cb_span_str(NAMESPACE)};
    if (!has_namespace(s)) {
        return false;
    }
    const struct model_tube *first = model_tube(m, tube_name(s, 1));
    if (s->faults_are_over) {
        c->command = cb_caps_command(&none, CB_CAPS_JOBS | CB_CAPS_BYTES);
        return first != NULL && (first->max_jobs | first->max_bytes) != 0;
    }
    c->command = lockstep_caps(&s->rng, m, none.ns);
    if (sim_one_in(s, 4)) {
        c->command = (struct cb_command){.op = CB_OP_TUBE_PAUSE};
        c->command.tube = tube_name(s, (uint16_t)sim_between(s, 0, TUBES - 1));
        c->command.delay = (uint32_t)sim_between(s, 0, 2);
    }
    return true;
}

static bool has_group(const struct model *m, const struct model_job *j)
{
    (void)m;
    return j->group.len > 0;
}

static bool fill_for_group(struct sim *s, struct call *c)
{
    const struct model *m = sim_oracle_model(s->oracle);
    const struct model_job *j = lockstep_pick_job(&s->rng, m, has_group);
    if (s->faults_are_over || j == NULL || !has_group(m, j) ||
        !sim_one_in(s, s->options.has_apps ? 8 : 2)) {
        return false;
    }
    cb_buf_append(&c->bytes, j->tube->name.ptr, j->tube->name.len);
    cb_buf_append(&c->bytes, j->group.ptr, j->group.len);
    const uint8_t *names = cb_buf_span(&c->bytes).ptr;
    c->command = (struct cb_command){.op = CB_OP_GROUP_PAUSE,
                                     .tube = cb_span(names, j->tube->name.len),
                                     .body = cb_span(names + j->tube->name.len, j->group.len),
                                     .delay = (uint32_t)sim_between(s, 0, 3)};
    return true;
}

static bool fill_for_pattern(struct sim *s, struct call *c)
{
    if (s->faults_are_over || !s->options.has_policies || !sim_one_in(s, 4)) {
        return false;
    }
    struct cb_span tube = tube_name(s, (uint16_t)sim_between(s, 0, TUBES - 1));
    cb_buf_append(&c->bytes, tube.ptr,
                  sim_between(s, 0, 2) * cb_min(tube.len, CB_TUBE_NAME_MAX - 1) / 2);
    cb_buf_append_str(&c->bytes, "*");
    c->command = (struct cb_command){.op = CB_OP_PATTERN_PAUSE,
                                     .pattern = cb_buf_span(&c->bytes),
                                     .delay = (uint32_t)sim_between(s, 0, 2)};
    return true;
}

static void call_leader(struct sim *s, bool (*prepare)(struct sim *s, struct call *c))
{
    struct call *c = cb_calloc(1, sizeof(*c));
    c->node = sim_leader(s);
    c->sent_ns = sim_now(s);
    if (c->node != NULL && prepare(s, c)) {
        fake_at(&c->node->fake->process, sim_now(s) + sim_latency(s), on_arrival, call_destroy, c);
    } else {
        call_destroy(c);
    }
}

static void on_tick(void *arg)
{
    struct sim *s = arg;
    call_leader(s, fill);
    call_leader(s, fill_for_schedules);
    call_leader(s, fill_for_namespace);
    call_leader(s, fill_for_group);
    call_leader(s, fill_for_pattern);
    sim_at(s, sim_now(s) + sim_between(s, MILLIS(100), SECONDS(2)), on_tick, s);
}

void sim_policies_start(struct sim *s)
{
    if (has_namespace(s)) {
        move_tubes_into_namespace(s->shared);
    }
    if (s->options.has_policies || s->options.has_apps) {
        s->shared->has_policies = true;
        s->shared->has_moves = s->options.has_policies;
        s->shared->has_small_limits = s->options.has_small_limits;
        sim_at(s, sim_now(s), on_tick, s);
    }
}

static bool debounces(const struct sim *s)
{
    const struct cb_policy *wide =
        cb_policies_find(&sim_oracle_model(s->oracle)->policies, cb_span_str("*"));
    return wide != NULL && wide->values[CB_POLICY_DEBOUNCE].n > 0 && !s->faults_are_over;
}

void sim_policies_rewrite(struct sim *s, struct wire_to_node *m)
{
    static struct cb_buf bodies[BODIES];
    for (uint32_t i = 0; s->options.has_policies && i < m->n_requests; i++) {
        struct cb_command *q = &m->requests[i].command;
        if (q->op == CB_OP_RELEASE && has_groups(s) && !s->faults_are_over) {
            q->delay = (uint32_t)sim_between(s, 0, 3);
        }
        if (cb_op_is_put(q->op) && debounces(s) && !sim_one_in(s, 8)) {
            q->delay = (uint32_t)sim_between(s, 1, 3);
        }
        if (cb_op_is_put(q->op) && has_groups(s) && !sim_one_in(s, 3)) {
            q->body = cb_span_str(sc_grouped_bodies[sim_between(s, 0, SC_GROUPED_BODIES - 1)]);
            sim_job_changes_race(s, q->body);
        } else if (cb_op_is_put(q->op) && sim_one_in(s, 2)) {
            uint64_t which = sim_between(s, 0, BODIES - 1);
            if (cb_buf_len(&bodies[which]) == 0) {
                sc_body_append(&bodies[which], (uint64_t[]){BODIES, which}, BODY_SIZE);
            }
            q->body = cb_buf_span(&bodies[which]);
            sim_job_changes_race(s, q->body);
        }
    }
}

void sim_policies_end(struct sim *s)
{
    const uint64_t *n = sim_oracle_model(s->oracle)->n_actions;
    s->counters.policy_backoffs += n[CB_ACTION_BACKED_OFF];
    s->counters.policy_exhausted += n[CB_ACTION_EXHAUSTED];
    s->counters.policy_expired += n[CB_ACTION_EXPIRED];
    s->counters.policy_dead_letters += n[CB_ACTION_DEAD_LETTERED];
    s->counters.policy_duplicates += n[CB_ACTION_DUPLICATE];
    s->counters.policy_resends += n[CB_ACTION_RESEND];
    s->counters.policy_refusals += n[CB_ACTION_REFUSED];
    s->counters.cap_refusals += sim_oracle_model(s->oracle)->n_capped;
    s->counters.edits += sim_oracle_model(s->oracle)->n_edits;
    s->counters.edits_after_gap += sim_oracle_model(s->oracle)->n_edits_after_gap;
    s->counters.edits_with_policy += sim_oracle_model(s->oracle)->edited_keys != 0;
    s->counters.edit_refunds += sim_oracle_model(s->oracle)->n_refunds;
    s->counters.moves += sim_oracle_model(s->oracle)->n_moves;
    s->counters.moves_to_tubes += sim_oracle_model(s->oracle)->n_transfers;
    s->counters.moves_in_bulk += sim_oracle_model(s->oracle)->n_moves_in_bulk;
    s->counters.debounced += sim_oracle_model(s->oracle)->n_debounced;
    s->counters.debounce_limits += sim_oracle_model(s->oracle)->n_debounce_limits;
    s->counters.debounce_heirs += sim_oracle_model(s->oracle)->n_debounce_heirs;
    s->counters.policy_throttles += n[CB_ACTION_THROTTLED];
    n = sim_oracle_model(s->oracle)->n_closings;
    s->counters.gate_pauses += n[CB_GATE_PAUSE];
    s->counters.gate_backoffs += n[CB_GATE_BACKOFF];
    s->counters.gate_rates += n[CB_GATE_RATE];
    s->counters.gates_forgotten += sim_oracle_model(s->oracle)->n_gates_forgotten;
}
