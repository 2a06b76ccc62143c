#include "ctl/dashboard/monitor/dashboard_events.h"

#include <inttypes.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_diagnosis.h"

#define MINUTE_MS INT64_C(60000)
#define PROBE_GAP_MS 15000          /* a probe that waits for its timeouts takes less */
#define SAMPLE_GAP_MS 90000         /* three samples */
#define ELECTION_MS 10000           /* a shorter time without a leader is part of a leader change */
#define LEAD_MAX_MS (5 * MINUTE_MS) /* limits how far a wait moves an event's start back */
#define SETTLE_MS 20000             /* after an outage, the leader waits for workers to return */
#define CLUSTER_SHARE 50            /* so many of each kind without a tube are always kept */
#define FILTER_SIZE 4096
#define SURGE_QUIET_MS 120000 /* until then, the node counts any failure as part of the surge */
#define SURGE_JITTER_MS 1200  /* the node counts whole seconds, so two samples can differ by this */

#define FAILURE_SYMPTOMS (1U << SYMPTOM_FAILING | 1U << SYMPTOM_FAILED)

/* An event that begins again within this time is the same one. */
static const int64_t merge_ms[] = {
    [DASHBOARD_TROUBLE] = 30 * MINUTE_MS,
    [DASHBOARD_FAILURES] = 5 * MINUTE_MS,
    [DASHBOARD_PAUSE] = 5 * MINUTE_MS,
    [DASHBOARD_GROUP_PAUSE] = 5 * MINUTE_MS,
    [DASHBOARD_OUTAGE] = MINUTE_MS,
    [DASHBOARD_LEADER] = MINUTE_MS,
    [DASHBOARD_MEMBER] = 5 * MINUTE_MS,
    [DASHBOARD_GAP] = 0, /* the time between two was watched */
    [DASHBOARD_OVERFLOW] = 30 * MINUTE_MS,
};

#define PRINT(array, ...) (void)snprintf(array, sizeof(array), __VA_ARGS__)

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static size_t last_span_of(const struct dashboard_event *e)
{
    CB_ASSERT(e->times > 0);
    return (e->times - 1) % DASHBOARD_SPANS_MAX;
}

/* ---- the two pools ---- */

static struct dashboard_event *
pool_add(struct dashboard_event *pool, size_t *n, const struct dashboard_event *event)
{
    struct dashboard_event *added = &pool[(*n)++];
    *added = *event;
    added->n_key = added->n_share = 1;
    for (struct dashboard_event *e = pool; e < added; e++) {
        if (e->key == added->key) {
            added->n_key = ++e->n_key;
        }
        if (e->share == added->share) {
            added->n_share = ++e->n_share;
        }
    }
    return added;
}

/* The pool's last event takes its place. */
static struct dashboard_event
pool_take(struct dashboard_event *pool, size_t *n, struct dashboard_event *place)
{
    const struct dashboard_event taken = *place;
    *place = pool[--*n];
    for (struct dashboard_event *e = pool; e < pool + *n; e++) {
        e->n_key -= e->key == taken.key;
        e->n_share -= e->share == taken.share;
    }
    return taken;
}

static struct dashboard_event *pool_latest(struct dashboard_event *pool, size_t n, uint64_t key)
{
    struct dashboard_event *latest = NULL;
    for (struct dashboard_event *e = pool; e < pool + n; e++) {
        latest = e->key == key && (latest == NULL || e->end_ms > latest->end_ms) ? e : latest;
    }
    return latest;
}

/* Namespaces are not limited, so the smallest share could otherwise be a single event. */
static uint32_t weight_of(const struct dashboard_event *e)
{
    return dashboard_event_has_tube(e) || e->n_share > CLUSTER_SHARE ? e->n_share : 0;
}

/* The largest share gives way, and in it the tube with the most events. */
static bool gives_way_to(const struct dashboard_event *a, const struct dashboard_event *b)
{
    if (weight_of(a) != weight_of(b)) {
        return weight_of(a) > weight_of(b);
    }
    return a->n_key != b->n_key ? a->n_key > b->n_key : a->end_ms < b->end_ms;
}

static void end_event(struct dashboard_events *all, struct dashboard_event *open, int64_t end_ms)
{
    struct dashboard_event event = pool_take(all->open, &all->n_open, open);
    event.end_ms = event.kind == DASHBOARD_FAILURES ? event.failures.last_ms : end_ms;
    event.spans[last_span_of(&event)].end_ms = event.end_ms;
    if (all->n_ended == DASHBOARD_ENDED_MAX) {
        struct dashboard_event *first = all->ended;
        for (struct dashboard_event *e = all->ended; e < all->ended + all->n_ended; e++) {
            first = gives_way_to(e, first) ? e : first;
        }
        (void)pool_take(all->ended, &all->n_ended, first);
        all->dropped++;
    }
    (void)pool_add(all->ended, &all->n_ended, &event);
}

/* Returns false if the open events of tubes are at their limit, and none gives way. One does if its
 * share is larger than this one would be, or if its jobs have waited far longer: an abandoned tube
 * is in trouble forever. It counts as overflow from then on. */
static bool make_way(struct dashboard_events *all, uint64_t share, uint64_t waited_ms)
{
    struct dashboard_event *largest = NULL, *stalest = NULL;
    size_t n_of_tubes = 0, n_own = 0;
    for (const struct dashboard_event *e = all->open; e < all->open + all->n_open; e++) {
        n_own += e->share == share;
    }
    for (struct dashboard_event *e = all->open; e < all->open + all->n_open; e++) {
        if (dashboard_event_has_tube(e)) {
            n_of_tubes++;
            bool is_larger = largest == NULL || e->n_share > largest->n_share ||
                             (e->n_share == largest->n_share && e->id > largest->id);
            largest = is_larger ? e : largest;
            /* A share must not grow at the expense of a smaller one. */
            bool may_yield = e->share == share || e->n_share > n_own;
            if (may_yield && (stalest == NULL || e->waited_ms > stalest->waited_ms)) {
                stalest = e;
            }
        }
    }
    if (n_of_tubes < DASHBOARD_OPEN_MAX) {
        return true;
    }
    CB_ASSERT(largest != NULL);
    if (largest->n_share > n_own + 1) {
        (void)pool_take(all->open, &all->n_open, largest);
        return true;
    }
    if (stalest == NULL || stalest->waited_ms <= 2 * waited_ms + LEAD_MAX_MS) {
        return false;
    }
    stalest->is_end_unseen = true;
    end_event(all, stalest, stalest->end_ms);
    return true;
}

static uint64_t hash_of(enum dashboard_event_kind kind, struct cb_span name)
{
    return cb_hash_seeded(name.ptr, name.len, cb_hash_u64(kind + 1U));
}

/* Returns the open event of that kind and name, which it begins or resumes if necessary. A tube's
 * needs `make_way` first. */
static struct dashboard_event *open_event(struct dashboard_events *all,
                                          enum dashboard_event_kind kind,
                                          struct cb_span name,
                                          int64_t start_ms)
{
    uint64_t key = hash_of(kind, name), share = hash_of(kind, cb_namespace_of(name));
    struct dashboard_event *found = pool_latest(all->open, all->n_open, key);
    if (found != NULL) {
        return found;
    }
    struct dashboard_event event = {.key = key, .share = share, .kind = kind, .start_ms = start_ms};
    found = pool_latest(all->ended, all->n_ended, key);
    if (found != NULL && start_ms - found->end_ms <= merge_ms[kind]) {
        event = pool_take(all->ended, &all->n_ended, found);
        start_ms = later(start_ms, event.end_ms);
    } else {
        event.id = ++all->last_id;
        PRINT(event.name, "%.*s", CTL_TEXT(name));
    }
    event.times++;
    event.spans[last_span_of(&event)].start_ms = event.failures.last_ms = start_ms;
    event.is_end_unseen = false;
    CB_ASSERT(all->n_open < sizeof(all->open) / sizeof(all->open[0]));
    return pool_add(all->open, &all->n_open, &event);
}

/* ---- the cluster ---- */

static struct dashboard_event *open_outage(struct dashboard_events *all)
{
    struct dashboard_event *e =
        open_event(all, DASHBOARD_OUTAGE, cb_span_str(""), all->outage.start_ms);
    e->is_start_unseen |= e->times == 1 && all->outage.is_start_unseen;
    PRINT(e->label, "%s", all->outage.label);
    PRINT(e->text, "%s", all->outage.text);
    return e;
}

/* The text is that of the outage's settled state: its first and last seconds are elections. */
static void note_no_leader(struct dashboard_events *all,
                           int64_t now_ms,
                           const struct dashboard_probe *probe,
                           bool follows_gap)
{
    struct dashboard_event *o = &all->outage;
    if (!all->is_down) {
        all->is_down = true;
        o->start_ms = o->end_ms = follows_gap ? now_ms : all->probed_ms;
        o->is_start_unseen = follows_gap;
    }
    if (o->end_ms - o->start_ms < ELECTION_MS) {
        PRINT(o->label, "%s", probe->label);
        PRINT(o->text, "%s", probe->text);
    }
    o->end_ms = now_ms;
    if (now_ms - o->start_ms >= ELECTION_MS) {
        open_outage(all)->end_ms = now_ms;
    }
}

/* Without an election the cluster may have worked all the time, unseen by the dashboard. */
static void append_sequel(struct dashboard_event *e,
                          const struct dashboard_events *all,
                          const struct dashboard_probe *probe)
{
    size_t len = strlen(e->text);
    if (all->leader[0] != '\0') {
        (void)snprintf(e->text + len, sizeof(e->text) - len,
                       probe->term == all->term ? " Afterwards %s was still the leader."
                                                : " Afterwards %s was elected as the leader.",
                       probe->leader);
    }
}

static void
note_leader(struct dashboard_events *all, int64_t now_ms, const struct dashboard_probe *probe)
{
    int64_t start_ms = all->is_down ? all->outage.start_ms : all->probed_ms;
    bool is_new = all->leader[0] != '\0' && probe->term != all->term;
    if (all->is_down && (!is_new || all->outage.end_ms - start_ms >= ELECTION_MS)) {
        struct dashboard_event *e = open_outage(all);
        append_sequel(e, all, probe);
        end_event(all, e, now_ms);
    } else if (is_new) {
        struct dashboard_event *e = open_event(all, DASHBOARD_LEADER, cb_span_str(""), start_ms);
        PRINT(e->label, "leader change");
        if (strcmp(probe->leader, all->leader) == 0) {
            PRINT(e->text, "%s was elected as the leader again.", probe->leader);
        } else if (all->was_leader_silent) {
            PRINT(e->text, "The leader %s stopped replying, and %s replaced it.", all->leader,
                  probe->leader);
        } else {
            PRINT(e->text, "%s replaced %s as the leader.", probe->leader, all->leader);
        }
        end_event(all, e, now_ms);
    }
    all->settled_ms = all->is_down || is_new ? now_ms + SETTLE_MS : all->settled_ms;
    all->is_down = all->was_leader_silent = false;
    all->term = probe->term;
    PRINT(all->leader, "%s", probe->leader);
}

static bool is_unhealthy(const struct wire_status *s, const char *name)
{
    bool found = false;
    for (uint32_t i = 0; i < cb_min(s->n_members, CB_CLUSTER_NODES_MAX); i++) {
        found |= s->members[i].trouble.len > 0 && cb_span_eq(s->members[i].name, cb_span_str(name));
    }
    return found;
}

/* Without a status it ends all, where they were last seen. */
static void end_members(struct dashboard_events *all, int64_t now_ms, const struct wire_status *s)
{
    for (size_t i = all->n_open; i-- > 0;) {
        struct dashboard_event *e = &all->open[i];
        if (e->kind == DASHBOARD_MEMBER && (s == NULL || !is_unhealthy(s, e->name))) {
            e->is_end_unseen = s == NULL;
            end_event(all, e, s == NULL ? e->end_ms : now_ms);
        }
    }
}

/* The advice after a colon guesses a cause, and is of no use afterwards. */
static struct cb_span without_advice(struct cb_span trouble)
{
    const uint8_t *colon = memmem(trouble.ptr, trouble.len, ": ", 2);
    return colon != NULL ? cb_span(trouble.ptr, (size_t)(colon - trouble.ptr)) : trouble;
}

/* The leader needs seconds to find the cause, so the text is that of the settled state. */
static void note_members(struct dashboard_events *all,
                         int64_t now_ms,
                         const struct wire_status *s,
                         bool follows_gap)
{
    end_members(all, now_ms, s);
    for (uint32_t i = 0; i < cb_min(s->n_members, CB_CLUSTER_NODES_MAX); i++) {
        const struct wire_member *m = &s->members[i];
        if (m->trouble.len == 0) {
            continue;
        }
        struct dashboard_event *e = open_event(all, DASHBOARD_MEMBER, m->name, now_ms);
        e->is_start_unseen |= follows_gap && e->text[0] == '\0';
        e->end_ms = now_ms;
        if (now_ms - e->start_ms <= ELECTION_MS) {
            e->text_ms = now_ms;
            PRINT(e->label, "unhealthy");
            PRINT(e->text, "%s%.*s: %.*s.",
                  s->survives == 0 ? "The cluster could survive no failure. " : "",
                  CTL_TEXT(m->name), CTL_TEXT(without_advice(m->trouble)));
        }
    }
}

/* An outage must not include a time about which nothing is known. */
static void note_gap(struct dashboard_events *all, int64_t now_ms)
{
    end_members(all, now_ms, NULL);
    if (all->is_down) {
        struct dashboard_event *outage = open_outage(all);
        outage->is_end_unseen = true;
        end_event(all, outage, all->probed_ms);
        all->is_down = false;
    }
    struct dashboard_event *e = open_event(all, DASHBOARD_GAP, cb_span_str(""), all->probed_ms);
    PRINT(e->label, "not watched");
    PRINT(e->text, "The dashboard was suspended, or waited for a reply. It does not know what "
                   "happened in this time.");
    end_event(all, e, now_ms);
}

void dashboard_events_probe(struct dashboard_events *all,
                            int64_t now_ms,
                            const struct dashboard_probe *probe)
{
    bool follows_gap = !all->has_probed || now_ms - all->probed_ms > PROBE_GAP_MS;
    if (!all->has_probed) {
        all->since_ms = now_ms;
    } else if (follows_gap) {
        note_gap(all, now_ms);
    }
    all->was_leader_silent |= probe->is_last_leader_silent;
    if (probe->status != NULL) {
        note_members(all, now_ms, probe->status, follows_gap);
    }
    if (probe->leader != NULL) {
        note_leader(all, now_ms, probe);
    } else {
        note_no_leader(all, now_ms, probe, follows_gap);
    }
    all->has_probed = true;
    all->probed_ms = now_ms;
}

/* ---- tubes ---- */

/* A tube's diagnosis also has the facts of its other events, so only a trouble quotes it. */
static void
describe(struct cb_buf *out, const struct dashboard_event *e, const struct wire_tube_row *t)
{
    const struct wire_tube_progress *p = &t->progress;
    uint64_t unusual = p->unusual_failures;
    if (e->kind == DASHBOARD_TROUBLE) {
        ctl_diagnosis_facts(out, t);
    } else if (e->kind == DASHBOARD_PAUSE) {
        cb_buf_printf(out, "The pause was set to last %s more.",
                      ctl_text_time(t->pause_left_ms).text);
    } else if (e->kind == DASHBOARD_GROUP_PAUSE) {
        cb_buf_printf(out, "The tube had %" PRIu64 " paused group%s.", t->groups.paused,
                      ctl_text_plural(t->groups.paused));
    } else if (unusual > 0) {
        cb_buf_printf(out, "%" PRIu64 " job%s had failed for good, which is unusually many.",
                      unusual, ctl_text_plural(unusual));
    } else if (p->first_failures > 0) {
        cb_buf_printf(out, "%" PRIu32 " of the latest %" PRIu64 " jobs had failed their first run.",
                      p->first_failures, (uint64_t)p->first_failures + p->finished);
    } else if (t->flow.failures >= p->failed_jobs) {
        cb_buf_printf(out, "%" PRIu32 " of %" PRIu64 " runs had failed in one minute.",
                      t->flow.failures, cb_max(t->flow.runs, t->flow.failures));
    } else {
        cb_buf_printf(out, "%" PRIu32 " jobs in a row had failed their first run.", p->failed_jobs);
    }
}

/* Keeps the words of the worst moment. */
static void explain(struct dashboard_event *e,
                    const struct wire_tube_row *t,
                    unsigned symptoms,
                    uint64_t severity)
{
    if (e->text[0] != '\0' && severity <= e->severity) {
        return;
    }
    struct cb_buf text = CB_BUF_NULL;
    e->severity = severity;
    e->text_ms = e->end_ms;
    if (e->kind == DASHBOARD_TROUBLE && diagnose(t).symptoms == symptoms) {
        ctl_diagnosis_label(&text, t);
    } else if (e->kind == DASHBOARD_GROUP_PAUSE) {
        cb_buf_append_str(&text, "group paused");
    } else {
        cb_buf_append_str(&text, symptoms != 0 ? symptom_names[__builtin_ctz(symptoms)] : "paused");
    }
    PRINT(e->label, "%.*s", CTL_TEXT(cb_buf_span(&text)));
    cb_buf_clear(&text);
    describe(&text, e, t);
    const struct cb_span facts = cb_buf_span(&text);
    PRINT(e->text, "%.*s",
          CTL_TEXT(ctl_text_whole_characters(
              cb_span(facts.ptr, cb_min(facts.len, sizeof(e->text) - 1)), facts.len)));
    cb_buf_fini(&text);
}

/* Returns for how long jobs have waited, or 0 if these symptoms are not about waiting. */
static uint64_t waited_ms_of(const struct wire_tube_row *t, unsigned symptoms)
{
    bool waits = (symptoms & (1U << SYMPTOM_STALLED | 1U << SYMPTOM_BEHIND)) != 0;
    return waits ? cb_min(diagnosis_backlog_age_ms(t), t->open_ms) : 0;
}

/* The percentiles cover up to ten minutes, so the median is still the usual one when trouble
 * begins. While jobs wait all workers are busy, and Little's law gives the last minute's mean. */
static void note_run_time(struct dashboard_event *e, const struct wire_tube_row *t)
{
    e->usual_run_us = e->usual_run_us != 0 ? e->usual_run_us : t->activity.run_p50_us;
    if (t->flow.runs > t->reserved && diagnosis_has_work(t)) {
        uint64_t mean_us = t->reserved * MINUTE_MS * 1000 / t->flow.runs;
        e->slow_run_us = cb_max(e->slow_run_us, cb_min(mean_us, t->activity.run_p99_us));
    }
}

/* A leader of 0.9.0 reports only the start. Its surge lasts while samples have any failure. */
static void note_surge(struct dashboard_event *e, const struct wire_tube_row *t, int64_t now_ms)
{
    struct dashboard_failures *f = &e->failures;
    const struct dashboard_span seen = {now_ms - (int64_t)t->progress.unusual_ms,
                                        now_ms - (int64_t)t->progress.unusual_end_ms};
    f->is_end_estimated = t->progress.unusual_end_ms == 0;
    if (!f->has_surge) {
        f->has_surge = true;
        f->surge = seen;
    }
    if (seen.start_ms < f->surge.start_ms - SURGE_JITTER_MS) {
        f->surge.start_ms = seen.start_ms;
    }
    if (seen.end_ms > f->surge.end_ms + SURGE_JITTER_MS &&
        (!f->is_end_estimated || t->flow.failures > 0)) {
        f->surge.end_ms = seen.end_ms;
    }
    if (e->times == 1 && f->surge.start_ms <= e->start_ms) {
        e->start_ms = e->spans[0].start_ms = f->surge.start_ms;
        e->is_start_unseen = false;
    }
    f->last_ms = later(f->last_ms, f->surge.end_ms);
}

/* The symptom `failing` outlasts the failures, so beside a surge it counts only with retries. */
static void note_failures(struct dashboard_event *e,
                          const struct wire_tube_row *t,
                          unsigned symptoms,
                          int64_t now_ms)
{
    struct dashboard_failures *f = &e->failures;
    bool is_failing = (symptoms & 1U << SYMPTOM_FAILING) != 0;
    if (t->progress.unusual_failures > 0) {
        note_surge(e, t, now_ms);
    }
    if (is_failing && (!f->has_surge || t->retrying > 0)) {
        f->last_ms = now_ms;
    }
    f->is_ongoing = now_ms - f->last_ms < SURGE_QUIET_MS;
    f->has_retrying_jobs |= is_failing && t->retrying > 0;
    f->has_failed_jobs |= f->has_surge || (t->retrying == 0 && t->buried + t->failed_elsewhere > 0);
}

/* Returns how long before its first sample an event began. */
static int64_t
lead_ms_of(const struct wire_tube_row *t, enum dashboard_event_kind kind, uint64_t waited_ms)
{
    if (kind == DASHBOARD_FAILURES) {
        return t->progress.unusual_failures > 0 ? (int64_t)t->progress.unusual_ms : 0;
    }
    /* Jobs wait for a while before that is trouble. */
    return t->max_wait_ms == 0 ? (int64_t)cb_min(waited_ms, LEAD_MAX_MS) : 0;
}

/* In an overflow, it spares most tubes the search of the open events. */
struct sample {
    int64_t now_ms;
    uint64_t unlisted, refused_share, refused_wait_ms;
    bool may_be_open[FILTER_SIZE]; /* by key */
};

/* Returns whether the tube has an open event of that kind, or can get one. */
static bool has_place(struct dashboard_events *all,
                      struct sample *s,
                      enum dashboard_event_kind kind,
                      struct cb_span tube,
                      uint64_t waited_ms)
{
    uint64_t key = hash_of(kind, tube), share = hash_of(kind, cb_namespace_of(tube));
    if (s->may_be_open[key % FILTER_SIZE] && pool_latest(all->open, all->n_open, key) != NULL) {
        return true;
    }
    if (share == s->refused_share && waited_ms >= s->refused_wait_ms) {
        return false;
    }
    if (make_way(all, share, waited_ms)) {
        return true;
    }
    s->refused_share = share;
    s->refused_wait_ms = waited_ms;
    return false;
}

static void note_tube(struct dashboard_events *all,
                      struct sample *s,
                      const struct wire_tube_row *t,
                      enum dashboard_event_kind kind,
                      unsigned symptoms)
{
    int64_t now_ms = s->now_ms;
    uint64_t waited_ms = waited_ms_of(t, symptoms);
    if (!has_place(all, s, kind, t->name, waited_ms)) {
        s->unlisted++;
        return;
    }
    struct dashboard_event *e =
        open_event(all, kind, t->name, now_ms - lead_ms_of(t, kind, waited_ms));
    e->waited_ms = waited_ms;
    if (e->text[0] == '\0') {
        e->is_start_unseen =
            !all->has_sampled || all->has_overflowed || now_ms - all->sampled_ms > SAMPLE_GAP_MS;
    }
    e->end_ms = now_ms;
    uint64_t severity = kind == DASHBOARD_GROUP_PAUSE ? t->groups.paused : t->pause_left_ms;
    if (kind == DASHBOARD_FAILURES) {
        note_failures(e, t, symptoms, now_ms);
        severity = (uint64_t)t->progress.unusual_failures << 32 | t->progress.first_failures;
        if (!e->failures.is_ongoing && e->text[0] != '\0') {
            return; /* the diagnosis also counts the usual failures since then */
        }
    } else if (kind == DASHBOARD_TROUBLE) {
        note_run_time(e, t);
        severity = t->ready + diagnosis_backlog_age_ms(t);
    }
    explain(e, t, symptoms, severity);
}

static void note_overflow(struct dashboard_events *all, int64_t now_ms, uint64_t n)
{
    struct dashboard_event *e = open_event(all, DASHBOARD_OVERFLOW, cb_span_str(""), now_ms);
    e->end_ms = now_ms;
    e->severity = cb_max(e->severity, n);
    PRINT(e->label, "many tubes");
    PRINT(e->text, "Up to %" PRIu64 " more troubles or pauses of tubes are not listed.",
          e->severity);
}

void dashboard_events_sample(struct dashboard_events *all,
                             int64_t now_ms,
                             const struct wire_tube_row *tubes,
                             size_t n)
{
    struct sample s = {.now_ms = now_ms};
    for (size_t i = 0; i < all->n_open; i++) {
        s.may_be_open[all->open[i].key % FILTER_SIZE] = true;
    }
    for (const struct wire_tube_row *t = tubes; t < tubes + n; t++) {
        unsigned symptoms = diagnose(t).symptoms;
        if ((symptoms & ~FAILURE_SYMPTOMS) != 0) {
            note_tube(all, &s, t, DASHBOARD_TROUBLE, symptoms & ~FAILURE_SYMPTOMS);
        }
        if ((symptoms & FAILURE_SYMPTOMS) != 0) {
            note_tube(all, &s, t, DASHBOARD_FAILURES, symptoms & FAILURE_SYMPTOMS);
        }
        if (t->pause_left_ms > 0) {
            note_tube(all, &s, t, DASHBOARD_PAUSE, 0);
        }
        if (t->groups.paused > 0) {
            note_tube(all, &s, t, DASHBOARD_GROUP_PAUSE, 0);
        }
    }
    if (s.unlisted > 0) {
        note_overflow(all, now_ms, s.unlisted);
    }
    bool follows_gap = now_ms - all->sampled_ms > SAMPLE_GAP_MS;
    bool is_settling = !follows_gap && (all->is_down || now_ms < all->settled_ms);
    for (size_t i = all->n_open; !is_settling && i-- > 0;) {
        struct dashboard_event *e = &all->open[i];
        if ((dashboard_event_has_tube(e) || e->kind == DASHBOARD_OVERFLOW) && e->end_ms != now_ms) {
            e->is_end_unseen = follows_gap;
            end_event(all, e, follows_gap ? e->end_ms : now_ms);
        }
    }
    all->has_sampled = true;
    all->has_overflowed = s.unlisted > 0;
    all->sampled_ms = now_ms;
}
