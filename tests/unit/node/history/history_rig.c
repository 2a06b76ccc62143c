#include "unit/node/history/history_rig.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/cb_math.h"
#include "ctl/jobs/history_members.h"

enum setting { UNSET, NONE, SHORT, LONG, SETTING_END };

struct rig rig;
const char *const rig_tubes[RIG_TUBES] = {"a", "n/b", "n/c"};
/* Each covers the tube with its index, and those after it. */
static const char *const patterns[RIG_TUBES] = {"*", "n/*", "n/c"};
static const uint64_t seconds[SETTING_END] = {[SHORT] = 2, [LONG] = 10000};

struct cb_span rig_body(uint64_t id)
{
    static char text[CB_HISTORY_TEXT_MAX];
    memset(text, '.', rig.body_len);
    text[snprintf(text, sizeof(text), "kind%" PRIu64 " job %" PRIu64, id % 4, id)] = '.';
    return cb_span(text, rig.body_len);
}

struct cb_span rig_error(uint64_t index)
{
    static char text[32];
    (void)snprintf(text, sizeof(text), "cause%" PRIu64 " in %" PRIu64 ";", index % 4, index);
    return cb_span_str(text);
}

/* ---- the log ---- */

static struct rig_entry *append(void)
{
    CB_ASSERT(rig.last + 1 < RIG_ENTRIES_MAX);
    struct rig_entry *e = &rig.log[++rig.last];
    *e = e[-1];
    /* Ends with one stamp get positions that depend on what a member has seen. */
    e->stamp_ms += cb_rng_chance(&rig.rng, 1, 3) ? 0 : 1 + cb_rng_below(&rig.rng, 40);
    e->id = 0;
    e->changes_keep = false;
    return e;
}

static enum cb_step next_step(const struct rig_job *j)
{
    bool succeeds = cb_rng_chance(&rig.rng, 2, 3) || j->attempt == 6;
    return j->last == CB_STEP_RESERVED ? (succeeds ? CB_STEP_DELETED : CB_STEP_ERROR)
           : j->last == CB_STEP_ERROR  ? CB_STEP_RELEASED
                                       : CB_STEP_RESERVED;
}

void rig_append_step(void)
{
    struct rig_entry *e = append();
    for (unsigned tries = 0; tries < 8 && e->id == 0 && e->next_id > 1; tries++) {
        uint64_t id = e->next_id - 1 - cb_rng_below(&rig.rng, cb_min(e->next_id - 1, 40));
        e->id = rig.jobs[id].end == 0 ? id : 0;
    }
    if (e->id == 0 || cb_rng_chance(&rig.rng, 1, 8)) {
        e->id = e->next_id++;
        rig.jobs[e->id] =
            (struct rig_job){.tube = (unsigned)cb_rng_below(&rig.rng, RIG_TUBES), .put = rig.last};
    }
    struct rig_job *j = &rig.jobs[e->id];
    e->step = j->last = j->last == CB_STEP_NONE ? CB_STEP_PUT : next_step(j);
    e->attempt = j->attempt += e->step == CB_STEP_RESERVED;
    j->end = e->step == CB_STEP_DELETED ? rig.last : 0;
}

static void set(struct rig_entry *e, size_t pattern, enum setting value)
{
    e->settings[pattern] = (uint8_t)value;
    for (size_t i = 0; i < RIG_TUBES; i++) {
        uint64_t keep_s =
            e->settings[i] != UNSET || i == 0 ? seconds[e->settings[i]] : e->keep_s[i - 1];
        e->changes_keep |= keep_s != e->keep_s[i];
        e->keep_s[i] = keep_s;
    }
}

void rig_append_change(void)
{
    struct rig_entry *e = append();
    /* Steps have only milliseconds, so a change gets its own. */
    e->stamp_ms++;
    set(e, cb_rng_below(&rig.rng, RIG_TUBES),
        (enum setting)cb_min(cb_rng_below(&rig.rng, SETTING_END + 2), LONG));
    append()->stamp_ms++;
}

/* ---- a member ---- */

static struct history_state state_at(uint64_t index, struct cb_policies *policies)
{
    const struct rig_entry *e = &rig.log[index];
    struct cb_buf bytes = CB_BUF_NULL;
    for (size_t i = 0; i < RIG_TUBES && policies != NULL; i++) {
        cb_policy_encode(&bytes, &(struct cb_policy){
                                     .pattern = cb_span_str(patterns[i]),
                                     .values[CB_POLICY_KEEP] = {.is_set = e->settings[i] != UNSET,
                                                                .n = seconds[e->settings[i]]}});
    }
    CB_ASSERT(policies == NULL ||
              cb_policies_decode(policies, cb_buf_span(&bytes)) == CB_POLICIES_OK);
    cb_buf_fini(&bytes);
    return (struct history_state){{index, index, e->stamp_ms * CB_NS_PER_MS}, e->next_id, policies};
}

static void move_to(struct rig_member *m, uint64_t index, bool has_skipped)
{
    struct cb_policies policies = {0};
    const struct history_state state =
        state_at(index, has_skipped || rig.log[index].id == 0 ? &policies : NULL);
    history_collector_applied(&m->collector, &state, has_skipped);
    cb_policies_fini(&policies);
    m->applied = index;
}

void rig_apply(struct rig_member *m)
{
    const struct rig_entry *e = &rig.log[m->applied + 1];
    const struct rig_job *j = &rig.jobs[e->id];
    bool is_kept = e->keep_s[j->tube] > 0;
    if (e->id != 0 && (is_kept || e->step == CB_STEP_ERROR)) {
        struct cb_span tube = cb_span_str(rig_tubes[j->tube]);
        history_collector_event(
            &m->collector,
            &(struct jsm_event){.step = e->step,
                                .id = e->id,
                                .now_ns = e->stamp_ms * CB_NS_PER_MS,
                                .attempt = e->attempt,
                                .text = e->step == CB_STEP_ERROR ? rig_error(m->applied + 1)
                                                                 : CB_SPAN_NULL,
                                .tube = tube,
                                .kept_in = is_kept ? tube : CB_SPAN_NULL,
                                .body = rig_body(e->id),
                                .created_ns = rig.log[j->put].stamp_ms * CB_NS_PER_MS});
    }
    move_to(m, m->applied + 1, false);
}

static bool exists(const struct rig_member *m, uint64_t id)
{
    return rig.jobs[id].put <= m->applied &&
           (rig.jobs[id].end == 0 || rig.jobs[id].end > m->applied);
}

static void limit_files(rlim_t bytes)
{
    struct rlimit limit;
    CB_ASSERT(getrlimit(RLIMIT_FSIZE, &limit) == 0);
    limit.rlim_cur = cb_min(bytes, limit.rlim_max);
    CB_ASSERT(setrlimit(RLIMIT_FSIZE, &limit) == 0);
}

void rig_run_task(struct rig_member *m)
{
    struct history_task *t = &m->task;
    uint32_t n = 0;
    for (uint32_t i = 0; i < t->n_ids; i++) {
        t->ids[n] = t->ids[i];
        n += !exists(m, t->ids[i]);
    }
    t->n_ids = n;
    t->now_ms = rig.log[rig.last].stamp_ms;
    history_collector_fill(&m->collector, t);
    limit_files(m->fails_writes ? 0 : RLIM_INFINITY);
    history_store_run(m->store, t);
    limit_files(RLIM_INFINITY);
    history_collector_finish(&m->collector, t);
}

static void skip(struct rig_member *m, uint64_t from, uint64_t to)
{
    for (uint64_t index = from + 1; index <= to; index++) {
        m->missed = rig.log[index].changes_keep ? cb_max(m->missed, index) : m->missed;
    }
    m->unseen = cb_max(m->unseen, m->missed);
    m->started = to;
}

void rig_boot(struct rig_member *m)
{
    struct cb_policies policies = {0};
    const struct history_state state = state_at(m->applied, &policies);
    m->store = history_store_create(m->dir);
    m->collector = (struct history_collector){.batch_max = 512 * (rig.body_len + 64)};
    m->task = (struct history_task){.cluster = 7,
                                    .to_wall_ms = RIG_WALL_MS,
                                    .is_wall_agreed = true,
                                    .bytes_max = HISTORY_BYTES_MIN,
                                    .does_upkeep = true};
    history_collector_start(&m->collector, &state);
    cb_policies_fini(&policies);
}

void rig_crash(struct rig_member *m)
{
    history_store_destroy(m->store);
    history_collector_fini(&m->collector);
    m->store = NULL;
    m->durable = cb_max(m->durable, cb_excess(m->applied, cb_rng_below(&rig.rng, 60)));
    m->applied = m->durable;
    skip(m, m->stored, m->applied);
}

void rig_transfer_state(struct rig_member *m)
{
    skip(m, m->applied, rig.last);
    move_to(m, m->durable = rig.last, true);
}

static void remove_history(const struct rig_member *m)
{
    static const char *const names[] = {"history/jobs.db-wal", "history/jobs.db-journal",
                                        "history/jobs.db", "history"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        char path[128];
        (void)snprintf(path, sizeof(path), "%s/%s", m->dir, names[i]);
        (void)remove(path);
    }
}

void rig_replace(struct rig_member *m)
{
    rig_crash(m);
    remove_history(m);
    m->applied = m->stored = 0;
    rig_boot(m);
    rig_transfer_state(m);
    m->missed = 0; /* it has no record from before */
}

bool rig_ask(struct rig_member *m,
             const struct wire_history_query *query,
             struct wire_history_page *page)
{
    static struct history_question q;
    wire_history_page_fini(page);
    if (m->store == NULL) {
        return false;
    }
    q = (struct history_question){.query = *query};
    for (uint32_t i = 0; i < query->n_ids; i++) {
        q.exists[i] = exists(m, query->ids[i]);
        q.created_ms[i] = rig.log[rig.jobs[query->ids[i]].put].stamp_ms;
    }
    m->task.question = &q;
    m->task.does_upkeep = false; /* so that all answers of one check agree */
    rig_run_task(m);
    m->task.question = NULL;
    m->task.does_upkeep = true;
    bool ok = q.failure[0] == '\0';
    CB_ASSERT(!ok || wire_history_page_decode(page, cb_buf_span(&q.page)) == WIRE_OK);
    if (ok && page->trouble[0] == '\0' && !m->fails_writes) {
        m->stored = m->applied;
    }
    cb_buf_fini(&q.page);
    return ok;
}

void rig_start(uint64_t seed, size_t body_len)
{
    CB_ASSERT(signal(SIGXFSZ, SIG_IGN) != SIG_ERR);
    memset(&rig, 0, sizeof(rig));
    cb_rng_init(&rig.rng, seed);
    rig.body_len = body_len;
    rig.log[0].next_id = 1;
    struct rig_entry *first = append();
    first->stamp_ms = 1000;
    set(first, 0, LONG);
    append()->stamp_ms++;
    for (struct rig_member *m = rig.members; m < rig.members + RIG_MEMBERS; m++) {
        /* In memory, because the histories sync their files. */
        strcpy(m->dir, "/dev/shm/cb-history-XXXXXX");
        CB_ASSERT(mkdtemp(m->dir) != NULL);
        rig_boot(m);
    }
}

void rig_stop(void)
{
    for (struct rig_member *m = rig.members; m < rig.members + RIG_MEMBERS; m++) {
        if (m->store != NULL) {
            rig_crash(m);
        }
        remove_history(m);
        CB_ASSERT(rmdir(m->dir) == 0);
    }
}

/* ---- the tool's connections ---- */

void history_members_search(struct history_members *m, const struct ctl_targets *t, bool is_patient)
{
    (void)t;
    (void)is_patient;
    memset(m, 0, sizeof(*m));
    m->n = RIG_MEMBERS;
}

void history_members_ask(struct history_members *m,
                         const struct wire_history_query *query,
                         struct wire_history_page pages[static CB_CLUSTER_NODES_MAX])
{
    for (size_t i = 0; i < RIG_MEMBERS; i++) {
        if (m->v[i].failure[0] != '\0' || !rig_ask(&rig.members[i], query, &pages[i])) {
            wire_history_page_fini(&pages[i]);
            strcpy(m->v[i].failure, "it has failed");
        }
    }
}

void history_members_close(struct history_members *m)
{
    m->n = 0;
}
