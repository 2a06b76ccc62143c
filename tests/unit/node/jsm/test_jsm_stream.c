/* A stream gives every job as the whole state machine does, at every feature level and also during
 * bulk operations. It keeps no job, and notices a missing record. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/jsm/jsm_group.h"
#include "node/jsm/jsm_namespace.h"
#include "node/jsm/jsm_schedule.h"
#include "node/jsm/jsm_seed.h"
#include "node/jsm/jsm_stream.h"
#include "node/jsm/queue/queue.h"
#include "support/jsm_store.h"
#include "unit/node/jsm/seeded_log.h"

enum { SEEDS = 6, ENTRIES = 300 };

static unsigned n_deferred[CB_STATE_BURIED + 1]; /* by the state in the record */
static unsigned n_group_pauses;

static void describe_job(const struct jsm *m, const struct jsm_job_view *v, struct cb_buf *out)
{
    const uint64_t numbers[] = {v->id,
                                v->state,
                                v->pri,
                                v->delay,
                                v->ttr,
                                v->age_ns,
                                v->left_ns,
                                v->reserves,
                                v->timeouts,
                                v->releases,
                                v->buries,
                                v->kicks,
                                jsm_seed_rank(m, v->id)};
    cb_buf_append(out, numbers, sizeof(numbers));
    cb_put_bytes(out, v->tube);
    cb_put_bytes(out, v->body);
    cb_extras_put(out, &v->extras, JSM_LEVEL_MAX);
}

/* A backup writes this before its first job. */
static void describe_head(const struct jsm *m, struct cb_buf *out)
{
    cb_put_u64(out, jsm_read_next_id(m));
    for (uint32_t i = 0; i < jsm_read_tube_count(m); i++) {
        struct jsm_tube_view t;
        struct cb_span group;
        uint64_t left_ns;
        assert_true(jsm_read_tube(m, jsm_read_tube_name(m, i), &t));
        cb_put_bytes(out, jsm_read_tube_name(m, i));
        cb_put_u64(out, t.pause_left_ns);
        for (uint32_t k = 0; (group = jsm_read_group_pause(m, i, k, &left_ns)).len > 0; k++) {
            cb_put_bytes(out, group);
            cb_put_u64(out, left_ns);
            n_group_pauses++;
        }
    }
}

static void describe_rest(const struct jsm *m, struct cb_buf *out)
{
    describe_head(m, out);
    cb_put_bytes(out, cb_buf_span(&jsm_read_policies(m)->bytes));
    for (uint32_t i = 0; i < jsm_read_schedules(m)->n; i++) {
        cb_put_bytes(out, jsm_read_schedule(m, i)->bytes);
    }
    for (uint32_t i = 0; i < jsm_namespace_usage_count(m); i++) {
        const struct jsm_namespace_usage u = jsm_namespace_usage_at(m, i);
        cb_put_bytes(out, u.name);
        cb_put_u64(out, u.max_jobs);
        cb_put_u64(out, u.max_bytes);
    }
}

/* Leaves out the record with the number `missing`. */
static bool
stream(const struct jsm_store *store, uint64_t digest, uint32_t missing, struct cb_buf *out)
{
    struct jsm_stream s;
    bool ok = true;
    jsm_stream_init(&s);
    for (uint32_t i = 0; ok && i < store->n; i++) {
        const struct jsm_store_record *r = &store->records[i];
        struct jsm_job_view job = {0};
        ok = i == missing || jsm_stream_record(&s, cb_span(r->key, r->key_len),
                                               cb_span(r->value, r->value_len), &job);
        if (ok && job.id != 0) {
            describe_head(s.machine, out);
            describe_job(s.machine, &job, out);
            n_deferred[s.state] += job.state != s.state;
        }
        assert_true(s.machine->jobs.len <= 1);
    }
    ok = ok && jsm_stream_done(&s, digest);
    if (ok) {
        describe_rest(s.machine, out);
    }
    jsm_stream_fini(&s);
    return ok;
}

static void compare(const struct jsm_store *store, uint64_t digest)
{
    struct jsm *whole = jsm_store_load(store);
    struct cb_buf wanted = CB_BUF_NULL, got = CB_BUF_NULL;
    for (const struct jsm_store_record *r = store->records; r < store->records + store->n; r++) {
        struct jsm_job_view job;
        if (jsm_read_job(whole, jsm_seed_body_id(cb_span(r->key, r->key_len)), &job)) {
            describe_head(whole, &wanted);
            describe_job(whole, &job, &wanted);
        }
    }
    describe_rest(whole, &wanted);
    assert_true(stream(store, digest, store->n, &got));
    assert_true(cb_span_eq(cb_buf_span(&got), cb_buf_span(&wanted)));
    assert_false(stream(store, digest, (uint32_t)(digest % store->n), &got));
    cb_buf_fini(&wanted);
    cb_buf_fini(&got);
    jsm_destroy(whole);
}

static void run_log(uint32_t level, uint32_t seed)
{
    struct seeded_log log;
    struct jsm_store store = {0};
    struct jsm *m = jsm_create();
    seeded_log_init(&log, seed, level, 0);
    jsm_set_steps(m, log.steps);
    jsm_set_limits(m, &log.bounds);
    for (uint32_t i = 1; i <= ENTRIES; i++) {
        uint64_t index;
        const struct jsm_entry entry = seeded_log_next(&log, m, &index);
        jsm_apply(m, index, &entry);
        if (i % (jsm_is_settling(m) ? 3 : 30) == 0) {
            jsm_store_drain(&store, m);
            compare(&store, jsm_state_digest(m));
        }
    }
    jsm_destroy(m);
    jsm_store_fini(&store);
    seeded_log_fini(&log);
}

static void a_stream_equals_a_load(CB_UNUSED void **state)
{
    for (uint32_t level = JSM_LEVEL_FIRST; level <= JSM_LEVEL_MAX; level++) {
        for (uint32_t seed = 0; seed < SEEDS; seed++) {
            run_log(level, level * SEEDS + seed);
        }
    }
    assert_true(n_deferred[CB_STATE_DELAYED] > 0 && n_deferred[CB_STATE_BURIED] > 0 &&
                n_deferred[CB_STATE_RESERVED] > 0 && n_group_pauses > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_stream_equals_a_load)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
