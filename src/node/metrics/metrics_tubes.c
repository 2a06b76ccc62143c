#include "node/metrics/metrics_tubes.h"

#include <string.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "node/jsm/jsm_origin.h"
#include "node/tubes/tube_row.h"

/* Among many tubes, one needs this age or this number of jobs and runs. Otherwise each tube that
 * exists for one reply would leave its series in Prometheus. */
#define ESTABLISHED_S 60
#define ESTABLISHED_JOBS 20
#define NO_PLACE UINT32_MAX

struct candidate {
    uint64_t key;
    struct cb_span name;
    uint32_t place; /* NO_PLACE: the tube has neither jobs nor clients */
    struct diagnosis diagnosis;
    uint64_t own_failed; /* its buried jobs, and the dead letters that came from it */
};

/* The candidates with the highest keys, as a heap with the least one first. */
struct ranking {
    struct candidate best[METRICS_NAMED_MAX];
    size_t n, max;
};

struct choice {
    const struct jsm *machine;
    uint64_t elapsed_ns;
    struct metrics_tubes *out;
    struct ranking largest, busiest, troubled;
    struct cb_span recent[JSM_ACTIVITY_ENDED_MAX]; /* those with dead letters elsewhere */
    size_t n_recent;
};

/* ---- rankings ---- */

/* Names decide a tie, so that each scrape has the same tubes. */
static bool is_less(const struct candidate *a, const struct candidate *b)
{
    if (a->key != b->key) {
        return a->key < b->key;
    }
    int order = memcmp(a->name.ptr, b->name.ptr, cb_min(a->name.len, b->name.len));
    return order != 0 ? order > 0 : a->name.len > b->name.len;
}

static struct candidate take_least(struct ranking *r)
{
    const struct candidate least = r->best[0];
    const struct candidate moved = r->best[--r->n];
    size_t at = 0;
    for (size_t child = 1; child < r->n; child = 2 * at + 1) {
        child += child + 1 < r->n && is_less(&r->best[child + 1], &r->best[child]);
        if (!is_less(&r->best[child], &moved)) {
            break;
        }
        r->best[at] = r->best[child];
        at = child;
    }
    r->best[at] = moved;
    return least;
}

static void offer(struct ranking *r, struct candidate c, uint64_t key)
{
    c.key = key;
    if (r->n == r->max) {
        if (!is_less(&r->best[0], &c)) {
            return;
        }
        (void)take_least(r);
    }
    size_t at = r->n++;
    for (; at > 0 && is_less(&c, &r->best[(at - 1) / 2]); at = (at - 1) / 2) {
        r->best[at] = r->best[(at - 1) / 2];
    }
    r->best[at] = c;
}

/* ---- candidates ---- */

static uint64_t size_of(const struct jsm_tube_view *v)
{
    return v->ready + v->reserved + v->delayed + v->buried;
}

/* `by` wraps around to subtract. */
static void count_trouble(struct metrics_tubes *out, const struct diagnosis *d, uint64_t by)
{
    out->others.in_trouble += d->concern == CONCERN_TROUBLE ? by : 0;
    out->others.stuck += d->alarm != ALARM_NONE ? by : 0;
    for (enum alarm a = ALARM_NONE + 1; a < ALARM_END; a++) {
        out->others.alarms[a] += (d->alarms >> a & 1) * by;
    }
}

/* Counts a tube in trouble among the others, until it is named. */
static struct candidate judge(struct choice *c, struct wire_tube_row *row, uint32_t place)
{
    tube_row_count_letters(row, c->machine, CB_SPAN_NULL);
    uint64_t received = place != NO_PLACE ? jsm_read_received_letters(c->machine, place) : 0;
    const struct candidate tube = {
        .name = row->name,
        .place = place,
        .diagnosis = diagnose(row),
        .own_failed = row->failed_elsewhere + cb_excess(row->buried + row->dead_letters, received)};
    c->out->others.own_failed += tube.own_failed;
    if (place == NO_PLACE && tube.own_failed > 0) {
        offer(&c->largest, tube, tube.own_failed);
    }
    if (tube.diagnosis.concern == CONCERN_TROUBLE) {
        uint64_t is_stuck = tube.diagnosis.alarm != ALARM_NONE;
        count_trouble(c->out, &tube.diagnosis, 1);
        offer(&c->troubled, tube, is_stuck << 63 | (row->ready + row->buried));
    }
    return tube;
}

static void consider_existing(struct choice *c, uint32_t place, bool has_many)
{
    struct jsm_tube_view v;
    struct wire_tube_row row;
    jsm_read_tube_at(c->machine, place, &v);
    tube_row_fill(&row, c->machine, &v, c->elapsed_ns);
    c->out->failed += v.buried + v.dead_letters;
    c->out->retrying += v.retrying;
    const struct candidate tube = judge(c, &row, place);
    if (has_many && size_of(&v) + row.activity.runs < ESTABLISHED_JOBS &&
        jsm_read_tube_age_s(c->machine, place, c->elapsed_ns) < ESTABLISHED_S) {
        return;
    }
    offer(&c->largest, tube, size_of(&v) + row.failed_elsewhere);
    if (row.activity.runs > 0) {
        offer(&c->busiest, tube, row.activity.runs);
    }
}

static void consider_recent(void *data, struct cb_span name, const struct jsm_activity_view *a)
{
    struct choice *c = data;
    struct wire_tube_row row = tube_row_of_recent(name, a);
    (void)judge(c, &row, NO_PLACE);
    if (row.failed_elsewhere > 0) {
        c->recent[c->n_recent++] = name;
    }
}

static bool consider_origin(void *data, struct cb_span name)
{
    struct choice *c = data;
    struct jsm_tube_view v;
    bool is_known = jsm_read_tube(c->machine, name, &v);
    for (size_t i = 0; i < c->n_recent && !is_known; i++) {
        is_known = cb_span_eq(c->recent[i], name);
    }
    if (!is_known) {
        (void)judge(c, &(struct wire_tube_row){.name = name}, NO_PLACE);
    }
    return true;
}

/* ---- the result ---- */

static void read_tube(const struct choice *c, uint32_t place, struct metrics_tube *t)
{
    uint64_t age_ns = jsm_read_oldest_age_ns(c->machine, place);
    jsm_read_tube_at(c->machine, place, &t->view);
    t->age_ns = age_ns != JSM_NEVER ? age_ns + c->elapsed_ns : 0;
    t->groups = jsm_read_groups(c->machine, place);
    t->groups.blocked_ns += t->groups.blocked > 0 ? c->elapsed_ns : 0;
    t->failed = t->view.buried + t->view.dead_letters;
    t->paused = t->view.pause_left_ns > c->elapsed_ns;
}

static bool has_series(const struct metrics_tubes *out, struct cb_span name)
{
    size_t i = 0;
    while (i < out->n && !cb_span_eq(out->named[i].view.name, name)) {
        i++;
    }
    return i < out->n;
}

/* Names up to METRICS_TUBES_MAX of the ranking's tubes that have no series yet, the best first. */
static void name_best(const struct choice *c, struct ranking *r, bool *is_named)
{
    struct metrics_tubes *out = c->out;
    size_t n = r->n;
    while (r->n > 0) { /* sorts in place */
        const struct candidate least = take_least(r);
        r->best[r->n] = least;
    }
    size_t end = out->n + METRICS_TUBES_MAX;
    for (const struct candidate *tube = r->best; tube < r->best + n && out->n < end; tube++) {
        if (tube->place != NO_PLACE ? is_named[tube->place] : has_series(out, tube->name)) {
            continue;
        }
        struct metrics_tube *t = &out->named[out->n++];
        t->view.name = tube->name;
        t->diagnosis = tube->diagnosis;
        t->own_failed = tube->own_failed;
        out->others.own_failed -= tube->own_failed;
        count_trouble(out, &tube->diagnosis, -UINT64_C(1));
        if (tube->place != NO_PLACE) {
            is_named[tube->place] = true;
            read_tube(c, tube->place, t);
            t->wait_ns = jsm_read_longest_wait_ns(c->machine, tube->place, c->elapsed_ns);
            t->reservable = jsm_read_reservable(c->machine, tube->place);
            jsm_read_activity(c->machine, tube->place, c->elapsed_ns, &t->activity);
        }
    }
}

static void add_other(const struct choice *c, const struct metrics_tube *t)
{
    struct metrics_tubes *out = c->out;
    const struct jsm_tube_view *v = &t->view;
    const uint64_t jobs[METRICS_STATES] = {v->ready, v->reserved, v->delayed, v->buried};
    /* An alert could not tell that the old job is in a tube that allows it, which has no series. */
    if (v->throttle != CB_THROTTLE_CONCURRENCY && v->throttle != CB_THROTTLE_RATE &&
        !t->groups.is_throttled && cb_policy_get(v->policy, CB_POLICY_MAX_WAIT) == NULL) {
        uint64_t wait_ns = jsm_read_longest_wait_ns(c->machine, v->place, c->elapsed_ns);
        out->others.wait_ns = cb_max(out->others.wait_ns, wait_ns);
        out->others.age_ns = cb_max(out->others.age_ns, v->dead_letters > 0 ? wait_ns : t->age_ns);
    }
    out->others.blocked_ns = cb_max(out->others.blocked_ns, t->groups.blocked_ns);
    out->others.count++;
    for (size_t i = 0; i < METRICS_STATES; i++) {
        out->others.jobs[i] += jobs[i];
    }
}

struct metrics_tubes *metrics_tubes_create(const struct jsm *m, uint64_t elapsed_ns)
{
    struct metrics_tubes *out = cb_calloc(1, sizeof(*out));
    struct choice *c = cb_calloc(1, sizeof(*c));
    uint32_t count = jsm_read_tube_count(m);
    c->machine = m;
    c->elapsed_ns = elapsed_ns;
    c->out = out;
    c->largest.max = c->busiest.max = METRICS_TUBES_MAX;
    c->troubled.max = (size_t)METRICS_NAMED_MAX; /* the other two may have named some of them */
    for (uint32_t place = 0; place < count; place++) {
        consider_existing(c, place, count > METRICS_TUBES_MAX);
    }
    jsm_list_recent_tubes(m, elapsed_ns, consider_recent, c);
    jsm_list_origins(m, consider_origin, c);
    bool *is_named = cb_calloc((size_t)count + 1, sizeof(*is_named));
    name_best(c, &c->largest, is_named);
    name_best(c, &c->busiest, is_named);
    name_best(c, &c->troubled, is_named);
    for (uint32_t place = 0; place < count; place++) {
        if (!is_named[place]) {
            struct metrics_tube t;
            read_tube(c, place, &t);
            add_other(c, &t);
        }
    }
    cb_free(is_named);
    cb_free(c);
    return out;
}
