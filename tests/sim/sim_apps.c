/* A run with applications (sim_app.h): its tubes, their policies, and who uses them. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "model/model.h"
#include "sim/sim_app.h"

/* A proxy may wait a second for a closed client's acknowledgement before it reports the close. */
#define CLOSE_REPORTED_NS MILLIS(1200)

/* Two jobs of a key may wait. The worker may hold one more through each proxy, because a proxy that
 * is cut off cannot report that the worker has left. */
#define POISONED_JOBS_MAX (3 + SIM_PROXIES_USUAL)

static struct cb_policy_value *set(struct seen_tube *t, enum cb_policy_key key, uint64_t n)
{
    t->policy.values[key] = (struct cb_policy_value){.is_set = true, .n = n};
    return &t->policy.values[key];
}

static void draw_duplicates(struct sim *s, struct seen_tube *t)
{
    if (sim_one_in(s, 2)) {
        set(t, CB_POLICY_RESEND_WINDOW, sim_between(s, 2, 30));
    }
    if (sim_one_in(s, 4)) {
        set(t, CB_POLICY_DEDUP_WINDOW, sim_between(s, 1, 10));
    }
    if (sim_one_in(s, 3)) {
        set(t, CB_POLICY_UNIQUE, 1)->text = cb_span_str(sim_one_in(s, 4) ? "" : "key");
        if (sim_one_in(s, 2)) {
            set(t, CB_POLICY_ON_DUPLICATE, 1);
            set(t, CB_POLICY_DEBOUNCE, sim_between(s, 0, 4));
        }
    }
}

/* The checks do not depend on these, so an operator may change them during the run. */
static void draw_retries(struct sim *s, struct seen_tube *t)
{
    set(t, CB_POLICY_MAX_ATTEMPTS, t->is_poisoned ? 0 : sim_between(s, 0, 3));
    set(t, CB_POLICY_KEEP, sim_one_in(s, 2) ? 60 : 0);
    set(t, CB_POLICY_BACKOFF, 0);
    if (t->is_poisoned) { /* so that the worker always takes the newest job */
        set(t, CB_POLICY_BACKOFF, 60)->second = 60;
    } else if (sim_one_in(s, 3)) {
        set(t, CB_POLICY_BACKOFF, 1)->second = sim_between(s, 1, 4);
    }
}

static void draw_group_rules(struct sim *s, struct seen_tube *t)
{
    uint64_t limit = set(t, CB_POLICY_GROUP_CONCURRENCY, sim_between(s, 0, 2))->n;
    bool is_ordered =
        set(t, CB_POLICY_ORDERED, seen_policy(t, CB_POLICY_GROUP_LAST) == 0 && !sim_one_in(s, 3))
            ->n;
    set(t, CB_POLICY_TURNS, sim_one_in(s, 3));
    set(t, CB_POLICY_GROUP_BACKOFF, sim_one_in(s, 3));
    bool has_rate = sim_one_in(s, 3);
    set(t, CB_POLICY_GROUP_RATE, has_rate ? sim_between(s, 4, 8) : 0)->second = has_rate;
    struct seen_rules *r = cb_malloc(sizeof *r);
    *r = (struct seen_rules){.next = t->rules,
                             .sent_ns = sim_now(s),
                             .replaced_ns = SEEN_NEVER,
                             .limit = is_ordered  ? 1
                                      : limit > 0 ? limit
                                                  : UINT64_MAX,
                             .is_ordered = is_ordered};
    t->rules = r;
}

/* A third of the tubes is in one of two namespaces. */
static void name_tube(struct sim *s, struct seen_tube *t, const char name[static 8])
{
    const char *ns = !sim_one_in(s, 3) ? "" : sim_one_in(s, 2) ? "shop" : "blog";
    const char *slash = ns[0] != '\0' ? "/" : "";
    snprintf(t->ns, sizeof t->ns, "%s", ns);
    snprintf(t->name, sizeof t->name, "%s%s%s", ns, slash, name);
    snprintf(t->failed_name, sizeof t->failed_name, "%s%s%s-failed", ns, slash, name);
}

static void draw_tube(struct sim *s, struct seen_tube *t, uint32_t number)
{
    char name[8];
    snprintf(name, sizeof name, "app%u", number % APP_TUBES_MAX);
    name_tube(s, t, name);
    t->ttr_s = (uint32_t[]){1, 1, 2, 8}[sim_between(s, 0, 3)];
    draw_duplicates(s, t);
    t->is_poisoned = t->policy.values[CB_POLICY_UNIQUE].text.len > 0 && sim_one_in(s, 4);
    draw_retries(s, t);
    if (t->is_poisoned) {
        return;
    }
    if (sim_one_in(s, 2)) {
        set(t, CB_POLICY_DEAD_LETTER, 1)->text = cb_span_str(t->failed_name);
    }
    if (sim_one_in(s, 3)) {
        set(t, CB_POLICY_GROUP, 1)->text = cb_span_str("tenant");
    } else if (seen_policy(t, CB_POLICY_UNIQUE) == 0 && sim_one_in(s, 2)) {
        set(t, CB_POLICY_GROUP, 1)->text = cb_span_str("tenant");
        set(t, CB_POLICY_GROUP_LAST, 1)->text = cb_span_str("last");
    }
    /* P22 cannot see what `expire` deletes, so few tubes have it without a dead-letter tube. */
    if (sim_one_in(s, seen_policy(t, CB_POLICY_DEAD_LETTER) > 0 ? 2 : 10)) {
        set(t, CB_POLICY_EXPIRE, sim_between(s, 1, 4));
    }
    if (sim_one_in(s, t->ttr_s > 2 ? 2 : 4)) {
        set(t, CB_POLICY_CONCURRENCY, sim_between(s, 1, 3));
    }
}

static void draw_careful_tube(struct sim *s, struct seen_tube *t)
{
    t->use = (enum seen_use)sim_between(s, SEEN_ANY_HABITS, SEEN_EQUAL_JOBS);
    t->use = t->use == SEEN_ANY_HABITS ? SEEN_LEDGER : t->use;
    name_tube(s, t, "careful");
    t->ttr_s = sim_one_in(s, 2) ? 2 : 6;
    /* So that a run can outlast the session of a crashed proxy. */
    if (t->use == SEEN_LEDGER && sim_has(s, SIM_FAULT_PROXY) && sim_one_in(s, 2)) {
        t->ttr_s += (uint32_t)(2 * s->options.session_timeout_ns / CB_NS_PER_S);
    }
    set(t, CB_POLICY_RESEND_WINDOW, 300);
    set(t, CB_POLICY_KEEP, sim_one_in(s, 2) ? 60 : 0);
    if (sim_one_in(s, 2)) {
        set(t, CB_POLICY_BACKOFF, 1)->second = 1;
    }
    if (t->use == SEEN_VERSIONS || (t->use == SEEN_EQUAL_JOBS && sim_one_in(s, 2))) {
        set(t, CB_POLICY_UNIQUE, 1)->text = cb_span_str("key");
        set(t, CB_POLICY_ON_DUPLICATE, 1);
    }
    if (t->use != SEEN_EQUAL_JOBS) {
        set(t, CB_POLICY_GROUP, 1)->text = cb_span_str("tenant");
        set(t, t->use == SEEN_LEDGER ? CB_POLICY_ORDERED : CB_POLICY_GROUP_CONCURRENCY, 1);
        set(t, CB_POLICY_TURNS, sim_one_in(s, 2));
        t->rules = cb_malloc(sizeof *t->rules);
        *t->rules = (struct seen_rules){
            .replaced_ns = SEEN_NEVER, .limit = 1, .is_ordered = t->use == SEEN_LEDGER};
    }
}

void sim_apps_start(struct sim *s)
{
    s->apps = cb_calloc(1, sizeof *s->apps);
    s->apps->n_tubes = s->options.has_apps ? (uint32_t)sim_between(s, 2, APP_TUBES_MAX - 1) : 0;
    for (uint32_t i = 0; i < s->apps->n_tubes; i++) {
        draw_tube(s, &s->apps->tubes[i], i);
    }
    if (s->options.has_apps) {
        draw_careful_tube(s, &s->apps->tubes[s->apps->n_tubes++]);
    }
}

/* The pattern also matches the dead-letter tube, which has the exception that the tool advises. */
bool sim_apps_policies(struct sim *s, struct cb_buf *out)
{
    if (s->faults_are_over || (s->apps->have_begun && !sim_one_in(s, 30))) {
        return false;
    }
    for (uint32_t i = 0; i < s->apps->n_tubes; i++) {
        struct seen_tube *t = &s->apps->tubes[i];
        char pattern[sizeof t->name + 1];
        snprintf(pattern, sizeof pattern, "%s*", t->name);
        if (t->use == SEEN_ANY_HABITS) {
            draw_retries(s, t);
        }
        if (t->use == SEEN_ANY_HABITS && seen_policy(t, CB_POLICY_GROUP) > 0) {
            draw_group_rules(s, t);
        }
        struct cb_policy all[2] = {t->policy, {.pattern = cb_span_str(t->failed_name)}};
        all[0].pattern = cb_span_str(pattern);
        all[1].values[CB_POLICY_DEAD_LETTER].is_set = true;
        qsort(all, 2, sizeof all[0], cb_policy_compare);
        cb_policy_encode(out, &all[0]);
        cb_policy_encode(out, &all[1]);
    }
    return true;
}

static void say_tube(struct sim *s, const struct seen_tube *t)
{
    for (int key = 0; key < CB_POLICY_KEY_END; key++) {
        const struct cb_policy_value *v = &t->policy.values[key];
        if (v->n > 0) {
            sim_say(s, "policy of %s: %s %u %.*s", t->name, cb_policy_specs[key].name,
                    (unsigned)v->n, (int)v->text.len,
                    v->text.len > 0 ? (const char *)v->text.ptr : "");
        }
    }
}

static void populate(struct sim *s, struct seen_tube *t)
{
    say_tube(s, t);
    if (sim_one_in(s, 4)) {
        app_start_neighbor(s, t);
    }
    if (t->use != SEEN_ANY_HABITS) {
        app_start_sequences(s, t);
        return;
    }
    for (uint64_t n = sim_between(s, 1, 3); n > 0; n--) {
        app_start_producer(s, t);
    }
    if (t->is_poisoned) {
        app_start_workers(s, t, 1);
        return;
    }
    for (uint64_t n = sim_between(s, 1, 2); n > 0; n--) {
        app_start_workers(s, t, (uint32_t)sim_between(s, 1, 3));
    }
    if (sim_one_in(s, seen_policy(t, CB_POLICY_CONCURRENCY) > 0 ? 2 : 6)) {
        app_start_multi_worker(s, t);
    }
    if (!sim_one_in(s, 4)) {
        app_start_console(s, t);
    }
    if (sim_one_in(s, 3)) {
        app_start_clearer(s, t);
    }
}

void sim_apps_begin(struct sim *s, uint64_t sent_ns)
{
    for (uint32_t i = 0; i < s->apps->n_tubes; i++) {
        for (struct seen_rules *r = s->apps->tubes[i].rules; r != NULL; r = r->next) {
            if (r != s->apps->tubes[i].rules && r->sent_ns < sent_ns &&
                r->replaced_ns == SEEN_NEVER) {
                r->replaced_ns = sim_now(s);
            }
        }
    }
    for (uint32_t i = 0; i < s->apps->n_tubes && !s->apps->have_begun && !s->winding_down; i++) {
        populate(s, &s->apps->tubes[i]);
    }
    s->apps->have_begun = true;
}

/* A close with a command outstanding looks like a half-close until the proxy sends the reply, and
 * the reply can need the cluster. */
void sim_apps_session_confirmed(const struct sim_proxy *p, uint64_t sent_ns)
{
    struct sim_apps *apps = p->sim->apps;
    apps->proxies[p->number].confirmed_ns = cb_max(apps->proxies[p->number].confirmed_ns, sent_ns);
    for (struct seen_conn *c = apps->proxies[p->number].conns; c != NULL; c = c->next) {
        if (c->noticed_ns == SEEN_NEVER && c->closed_ns < sent_ns) {
            c->noticed_ns = sim_now(p->sim);
        }
    }
}

void sim_apps_session_ended(const struct sim_proxy *p)
{
    struct sim_apps *apps = p->sim->apps;
    uint64_t confirmed_ns = apps->proxies[p->number].confirmed_ns;
    for (struct seen_conn *c = apps->proxies[p->number].conns; c != NULL; c = c->next) {
        c->is_orphaned |=
            c->noticed_ns == SEEN_NEVER || c->noticed_ns + CLOSE_REPORTED_NS > confirmed_ns;
        c->proxy_confirmed_ns = confirmed_ns;
    }
    apps->proxies[p->number].conns = NULL;
}

struct seen_incident {
    struct seen_incident *earlier;
    enum model_incident what;
    uint64_t at_ns;
};

void sim_apps_incident(void *data, enum model_incident what, uint64_t job)
{
    struct sim *s = data;
    if (s->options.has_apps) {
        const struct seen_incident i = {cb_map_remove(&s->apps->incidents, job), what, sim_now(s)};
        cb_map_put(&s->apps->incidents, job, cb_memdup(&i, sizeof i));
    }
}

uint64_t seen_incident_ns(const struct sim *s,
                          enum model_incident what,
                          uint64_t job,
                          uint64_t from_ns,
                          uint64_t until_ns)
{
    const struct seen_incident *i = cb_map_get(&s->apps->incidents, job);
    while (i != NULL && !(i->what == what && from_ns <= i->at_ns && i->at_ns <= until_ns)) {
        i = i->earlier;
    }
    return i != NULL ? i->at_ns : 0;
}

void sim_apps_stop(struct sim *s)
{
    for (struct app *a = s->apps->all; a != NULL; a = a->next) {
        app_close(a);
        a->is_stopped = true;
    }
}

void sim_apps_drain(struct sim *s)
{
    for (uint32_t i = 0; i < s->apps->n_tubes; i++) {
        app_start_drain(s, &s->apps->tubes[i]);
    }
}

bool sim_apps_are_draining(const struct sim *s)
{
    return s->apps->drains > 0;
}

static void check_bounded(struct sim *s, const struct seen_tube *t)
{
    unsigned drained = 0;
    for (const struct seen_job *j = t->jobs; j != NULL && t->is_poisoned; j = j->next) {
        drained += j->how == SEEN_CLEARED && j->id != 0;
    }
    s->counters.app_poisoned_tubes += drained > 0;
    /* The reserves that the worker gave up in an outage run together, and each can hold a job. */
    if (drained > POISONED_JOBS_MAX + t->most_unanswered) {
        sim_fail(s, "P20", "%s has %u jobs of one unique key", t->name, drained);
    }
}

void sim_apps_check(struct sim *s)
{
    s->counters.late_puts = sim_oracle_model(s->oracle)->n_late_puts;
    for (uint32_t i = 0; i < s->apps->n_tubes; i++) {
        check_bounded(s, &s->apps->tubes[i]);
        seen_check_puts(s, &s->apps->tubes[i]);
        seen_check_groups(s, &s->apps->tubes[i]);
        seen_check_effects(s, &s->apps->tubes[i]);
        seen_check_attempts(s, &s->apps->tubes[i]);
    }
}
