#include "node/upkeep/upkeep_scrub.h"

#include <stdatomic.h>
#include <uv.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_clock.h"
#include "common/sys/cb_errno.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_trace.h"
#include "node/log/log_scrub.h"
#include "node/store/store_scrub.h"
#include "node/upkeep/upkeep_bookmark.h"

#define STEP_BYTES (256 * CB_KIB)
/* Follows a short step, unless the rate allows full steps more often. */
#define PAUSE_MIN_NS (50 * CB_NS_PER_MS)
/* Follows a pass, after which little is new. */
#define REST_NS (10 * CB_NS_PER_S)
/* Limits a wait that spreads a pass, after which it is computed again for the database's size. */
#define REVIEW_NS (60 * CB_NS_PER_S)
/* Reads are in one queue with the writes that clients wait for. While jobs
 * are being stored the scrub makes do with this part of its rate, in steps as much shorter. */
#define BUSY_PART 8
#define BUSY_NS CB_NS_PER_S

struct upkeep_scrub {
    struct upkeep_scrub_config config;
    uint64_t damaged_now;
    uint64_t stored_index, busy_until_ns;
    uv_thread_t thread;
    uv_mutex_t mu; /* guards is_stopping */
    uv_cond_t wake;
    bool is_stopping;
    atomic_uint_fast64_t bytes, passes, damaged;
    atomic_uint_fast64_t passed_ns; /* CLOCK_MONOTONIC of the last whole pass; 0: none */
};

/* False at the end. */
static bool wait_for(struct upkeep_scrub *s, uint64_t ns)
{
    uint64_t end = cb_clock_monotonic_ns(s->config.clock) + ns;
    uv_mutex_lock(&s->mu);
    while (!s->is_stopping) {
        uint64_t now = cb_clock_monotonic_ns(s->config.clock);
        if (now >= end) {
            break;
        }
        (void)uv_cond_timedwait(&s->wake, &s->mu, end - now); /* the clock decides */
    }
    bool go_on = !s->is_stopping;
    uv_mutex_unlock(&s->mu);
    return go_on;
}

/* 1, or BUSY_PART. */
static uint64_t part_now(struct upkeep_scrub *s)
{
    struct store_meta stored;
    uint64_t now = cb_clock_monotonic_ns(s->config.clock);
    store_durable(s->config.store, &stored);
    if (stored.index != s->stored_index) {
        s->stored_index = stored.index;
        s->busy_until_ns = now + BUSY_NS;
    }
    return now < s->busy_until_ns ? BUSY_PART : 1;
}

static bool pace(void *data, size_t bytes)
{
    struct upkeep_scrub *s = data;
    atomic_fetch_add(&s->bytes, bytes);
    uint64_t ns = bytes * part_now(s) * CB_NS_PER_S / s->config.rate;
    uint64_t step_ns = STEP_BYTES * CB_NS_PER_S / s->config.rate;
    return wait_for(s, cb_max(ns, cb_min(step_ns, PAUSE_MIN_NS)));
}

static void on_damaged_segment(void *data, const char *sentence)
{
    struct upkeep_scrub *s = data;
    s->damaged_now++;
    cb_log(CB_LOG_ERROR, "raft.damaged",
           "err=\"%s; this node continues, but cannot restart while it needs that file: replace "
           "the node, or let it run until a snapshot has removed the file\"",
           sentence);
}

static bool scrub_log(struct upkeep_scrub *s)
{
    const struct log_scrub_env env = {s, pace, on_damaged_segment};
    s->damaged_now = 0;
    if (!log_scrub(s->config.data_dir, &env)) {
        return false;
    }
    atomic_store(&s->damaged, s->damaged_now);
    return true;
}

/* Waits until the bytes that were checked since `since_ns` have had their share of the period.
 * Returns false at the end. */
static bool spread(struct upkeep_scrub *s, uint64_t since_ns, uint64_t checked)
{
    for (;;) {
        struct store_usage usage;
        store_usage(s->config.store, &usage);
        double share = (double)checked / (double)cb_max(usage.live_bytes, checked + 1);
        uint64_t due_ns = since_ns + (uint64_t)(share * (double)s->config.period_ns);
        uint64_t ns = cb_excess(due_ns, cb_clock_monotonic_ns(s->config.clock));
        if (!wait_for(s, cb_min(ns, REVIEW_NS))) {
            return false;
        }
        if (ns <= REVIEW_NS) {
            return true;
        }
        /* A snapshot soon removes a corrupt log file, and its report must end then. */
        if (s->damaged_now > 0 && !scrub_log(s)) {
            return false;
        }
    }
}

/* Reads at the highest rate until a step's worth is checked or the pass is complete, so a small
 * database is checked at once. Returns false at the end. */
static bool scrub_store(struct upkeep_scrub *s, struct store_scrub *c, bool *is_pass)
{
    size_t step = (size_t)cb_min(s->config.rate / 4 + 1, STEP_BYTES);
    uint64_t until = store_scrub_checked(c) + STEP_BYTES / 2;
    for (*is_pass = false; !*is_pass && store_scrub_checked(c) < until;) {
        struct store_error err;
        size_t read;
        uint64_t begun_ns = uv_hrtime();
        enum store_result result =
            store_scrub_step(c, step / part_now(s) + 1, &read, is_pass, &err);
        /* Some file systems cannot open a deleted database again. */
        if (result == STORE_DENIED ||
            (result == STORE_IO && (cb_errno_is_shortage(err.code) || err.code == ENOENT))) {
            cb_log(CB_LOG_WARN, "scrub.postponed", "err=\"%s\"", err.text);
            if (!wait_for(s, REST_NS)) {
                return false;
            }
            continue;
        }
        if (result != STORE_OK) {
            store_die(result, &err);
        }
        cb_trace("scrub", uv_hrtime() - begun_ns);
        if (!pace(s, read)) {
            return false;
        }
    }
    return true;
}

/* The log is read at the highest rate, because each file is checked in memory as a whole. */
static bool finish_pass(struct upkeep_scrub *s)
{
    if (!scrub_log(s)) {
        return false;
    }
    atomic_fetch_add(&s->passes, 1);
    atomic_store(&s->passed_ns, cb_clock_monotonic_ns(s->config.clock));
    return true;
}

static void run(void *arg)
{
    struct upkeep_scrub *s = arg;
    struct store_scrub *c = store_scrub_create(s->config.store);
    bool is_spread = s->config.period_ns != 0;
    if (is_spread) {
        upkeep_bookmark_load(s->config.data_dir, c);
    }
    for (bool is_pass, continues = true; continues;) {
        uint64_t begun_ns = cb_clock_monotonic_ns(s->config.clock);
        uint64_t before = store_scrub_checked(c);
        if (!scrub_store(s, c, &is_pass) || (is_pass && !finish_pass(s))) {
            break;
        }
        if (is_spread) {
            upkeep_bookmark_save(s->config.data_dir, c);
        }
        continues = wait_for(s, is_pass ? REST_NS : 0) &&
                    spread(s, begun_ns, store_scrub_checked(c) - before);
    }
    store_scrub_destroy(c);
}

struct upkeep_scrub *upkeep_scrub_start(const struct upkeep_scrub_config *config)
{
    if (config->rate == 0) {
        return NULL;
    }
    struct upkeep_scrub *s = cb_calloc(1, sizeof(*s));
    struct store_meta stored;
    store_durable(config->store, &stored);
    s->config = *config;
    s->stored_index = stored.index;
    CB_ASSERT(uv_mutex_init(&s->mu) == 0 && uv_cond_init(&s->wake) == 0);
    int rv = uv_thread_create(&s->thread, run, s);
    if (rv != 0) {
        cb_die("cannot start the scrub's thread: %s: raise the limit on threads or memory",
               uv_strerror(rv));
    }
    return s;
}

void upkeep_scrub_stop(struct upkeep_scrub *s)
{
    if (s == NULL) {
        return;
    }
    uv_mutex_lock(&s->mu);
    s->is_stopping = true;
    uv_cond_signal(&s->wake);
    uv_mutex_unlock(&s->mu);
    CB_ASSERT(uv_thread_join(&s->thread) == 0);
    uv_cond_destroy(&s->wake);
    uv_mutex_destroy(&s->mu);
    cb_free(s);
}

void upkeep_scrub_view(struct upkeep_scrub *s, struct upkeep_scrub_view *out)
{
    *out = (struct upkeep_scrub_view){.is_on = s != NULL};
    if (s != NULL) {
        uint64_t passed = atomic_load(&s->passed_ns);
        out->bytes = atomic_load(&s->bytes);
        out->passes = atomic_load(&s->passes);
        out->damaged_segments = atomic_load(&s->damaged);
        out->age_s =
            passed == 0 ? 0 : (cb_clock_monotonic_ns(s->config.clock) - passed) / CB_NS_PER_S;
    }
}
