/* Sets policies on the machine of a script, and expires its jobs as a leader would. */
#ifndef CB_TESTS_UNIT_NODE_JSM_POLICY_RIG_H
#define CB_TESTS_UNIT_NODE_JSM_POLICY_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "support/jsm_script.h"

#define N(number)                                                                                  \
    {                                                                                              \
        .is_set = true, .n = (number)                                                              \
    }
#define PAIR(number, other)                                                                        \
    {                                                                                              \
        .is_set = true, .n = (number), .second = (other)                                           \
    }
#define TEXT(string)                                                                               \
    {                                                                                              \
        .is_set = true, .n = 1, .text = {(const uint8_t *)(string), sizeof(string) - 1 }           \
    }
#define POLICY_OF(name, ...)                                                                       \
    (&(const struct cb_policy){.pattern = cb_span_str(name), .values = {__VA_ARGS__}})
#define POLICY(...) POLICY_OF("default", __VA_ARGS__)
#define KEY(name) [CB_POLICY_##name]

static inline struct cb_reply operate(struct jsm_script *s, struct cb_command command)
{
    uint32_t n;
    jsm_script_apply(s, &(struct jsm_item){.kind = JSM_ITEM_OPERATION, .command = command}, 1);
    const struct cb_reply *replies = jsm_replies(jsm_script_machine(s), &n);
    return n > 0 ? replies[0] : (struct cb_reply){0};
}

static inline uint32_t set_at(struct jsm_script *s, uint64_t version, const struct cb_policy *p)
{
    struct cb_buf bytes = CB_BUF_NULL;
    cb_policy_encode(&bytes, p);
    struct cb_reply reply =
        operate(s, (struct cb_command){
                       .op = CB_OP_POLICIES_SET, .position = version, .body = cb_buf_span(&bytes)});
    cb_buf_fini(&bytes);
    return reply.code;
}

static inline void set(struct jsm_script *s, const struct cb_policy *p)
{
    uint64_t version = jsm_read_policies_version(jsm_script_machine(s));
    (void)set_at(s, version, p);
    assert_int_equal(jsm_read_policies_version(jsm_script_machine(s)), version + 1);
}

/* Returns a machine with that policy. With a state, it restarts after every line. */
static inline struct jsm_script *
start_with(void **state, const struct cb_policy *policy, const char *text)
{
    struct jsm_script *s = jsm_script_create(*state != NULL);
    set(s, policy);
    jsm_script_run(s, text);
    return s;
}

/* Acts as the leader, and returns how many jobs it named. */
static inline uint32_t expire(struct jsm_script *s)
{
    uint64_t ids[8];
    struct jsm_item items[8];
    jsm_script_apply(s, NULL, 0); /* builds the index */
    const struct jsm *m = jsm_script_machine(s);
    uint32_t n = jsm_read_overdue(m, jsm_stamp_ns(m), ids, 8);
    for (uint32_t i = 0; i < n; i++) {
        items[i] = (struct jsm_item){.kind = JSM_ITEM_EXPIRE_JOB, .number = ids[i]};
    }
    jsm_script_apply(s, items, n);
    return n;
}

/* `second` must sort after `first`. */
static inline void
set_two(struct jsm_script *s, const struct cb_policy *first, const struct cb_policy *second)
{
    struct cb_buf bytes = CB_BUF_NULL;
    uint64_t version = jsm_read_policies_version(jsm_script_machine(s));
    cb_policy_encode(&bytes, first);
    cb_policy_encode(&bytes, second);
    (void)operate(s, (struct cb_command){.op = CB_OP_POLICIES_SET,
                                         .position = version,
                                         .body = cb_buf_span(&bytes)});
    assert_int_equal(jsm_read_policies_version(jsm_script_machine(s)), version + 1);
    cb_buf_fini(&bytes);
}

static inline uint64_t counted(struct jsm_script *s, uint32_t policy, enum cb_policy_action action)
{
    return jsm_read_policy_counts(jsm_script_machine(s), policy)[action];
}

static inline void finish(struct jsm_script *s, const char *text)
{
    jsm_script_run(s, text);
    jsm_script_destroy(s);
}

static inline struct jsm_job_view job_of(struct jsm_script *s, uint64_t id)
{
    struct jsm_job_view v;
    assert_true(jsm_read_job(jsm_script_machine(s), id, &v));
    return v;
}

#endif
