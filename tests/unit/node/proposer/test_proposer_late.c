/* The leader marks the grant of an ordered job if a slow commit has used up half of its TTR. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

#define TTR_S 4

static struct desk d;
static struct desk_stream proxy;

static void start(bool is_ordered)
{
    const struct cb_policy policy = {
        .pattern = cb_span_str("*"),
        .values = {[CB_POLICY_GROUP] = {.is_set = true, .n = 1, .text = cb_span_str("k")},
                   [CB_POLICY_ORDERED] = {.is_set = true, .n = is_ordered}}};
    struct cb_buf set = CB_BUF_NULL;
    cb_policy_encode(&set, &policy);
    const struct jsm_item items[] = {
        {.kind = JSM_ITEM_LEVEL, .number = JSM_LEVEL_ORDER, .name = cb_span_str("test")},
        {.kind = JSM_ITEM_OPERATION,
         .command = {.op = CB_OP_POLICIES_SET, .body = cb_buf_span(&set)}}};
    desk_init(&d);
    jsm_apply(d.machine, ++d.index, &(struct jsm_entry){.items = items, .n_items = 2});
    cb_buf_fini(&set);
    desk_serve(&d, 3);
    desk_join(&d, &proxy, "p1");
}

static bool is_late(bool is_ordered, const char *body, uint64_t commit_ms)
{
    struct wire_request requests[] = {
        {1, {.op = CB_OP_CONN_OPEN, .conn = 1}},
        {2, {.op = CB_OP_PUT, .conn = 1, .ttr = TTR_S, .body = cb_span_str(body)}},
        {3, {.op = CB_OP_RESERVE, .conn = 1}}};
    start(is_ordered);
    desk_send(&d, &proxy, &(struct wire_to_node){.requests = requests, .n_requests = 3});
    desk_advance(&d, commit_ms * CB_NS_PER_MS);
    desk_apply(&d);
    const struct wire_to_proxy *m = desk_last(&proxy);
    assert_int_equal(m->n_results, 2);
    assert_false(m->results[0].is_late);
    assert_int_equal(m->results[1].outcome, WIRE_RESERVED);
    bool result = m->results[1].is_late;
    desk_close(&d, &proxy);
    desk_fini(&d);
    return result;
}

static void an_ordered_job_is_late_after_half_of_its_ttr(void **state)
{
    (void)state;
    assert_false(is_late(true, "{\"k\":1}", TTR_S * 490));
    assert_true(is_late(true, "{\"k\":1}", TTR_S * 510));
    assert_true(is_late(true, "{\"k\":1}", TTR_S * 2000));
}

/* It would lose an attempt without a run, and has no order to protect. */
static void another_job_is_never_late(void **state)
{
    (void)state;
    assert_false(is_late(false, "{\"k\":1}", TTR_S * 2000));
    assert_false(is_late(true, "{}", TTR_S * 2000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_ordered_job_is_late_after_half_of_its_ttr),
        cmocka_unit_test(another_job_is_never_late),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
