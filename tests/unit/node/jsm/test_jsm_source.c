/* What the lock-step test of loads does not reach: the limit on sources, and a pause that must
 * outlast a passing client. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_limits.h"
#include "support/jsm_store.h"

static struct jsm *m;

static void apply(struct jsm_item item)
{
    jsm_apply(m, jsm_index(m) + 1, &(struct jsm_entry){.items = &item, .n_items = 1});
}

static uint32_t operate(struct cb_command command)
{
    uint32_t n;
    apply((struct jsm_item){.kind = JSM_ITEM_OPERATION, .command = command});
    return jsm_replies(m, &n)->code;
}

static int set_up(void **state)
{
    (void)state;
    m = jsm_create();
    apply((struct jsm_item){.kind = JSM_ITEM_LEVEL, .number = JSM_LEVEL_MAX});
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    jsm_destroy(m);
    return 0;
}

static void the_least_recently_used_source_is_forgotten(void **state)
{
    (void)state;
    struct jsm_store store = {0};
    for (uint64_t token = 1; token <= CB_SOURCES_MAX; token++) {
        assert_int_equal(operate((struct cb_command){.op = CB_OP_LOAD_BEGIN, .token = token}),
                         CB_REPLY_DONE);
    }
    operate((struct cb_command){.op = CB_OP_LOAD_PAUSE, .token = 1, .position = 1});
    jsm_store_drain(&store, m);
    jsm_destroy(m);
    m = jsm_store_load(&store);
    operate((struct cb_command){.op = CB_OP_LOAD_BEGIN, .token = UINT64_MAX});
    jsm_store_drain(&store, m);
    jsm_destroy(m);
    m = jsm_store_load(&store);
    assert_non_null(m);
    assert_int_equal(jsm_read_source(m, 1)->position, 1);
    assert_null(jsm_read_source(m, 2));
    assert_non_null(jsm_read_source(m, UINT64_MAX));
    jsm_store_fini(&store);
}

static void a_loaded_pause_keeps_its_empty_tube_until_it_expires(void **state)
{
    (void)state;
    const struct cb_span mail = cb_span_str("mail");
    operate((struct cb_command){.op = CB_OP_LOAD_BEGIN, .token = 1});
    operate((struct cb_command){
        .op = CB_OP_LOAD_PAUSE, .token = 1, .position = 1, .tube = mail, .delay = 60});
    apply((struct jsm_item){.kind = JSM_ITEM_OPEN, .name = mail});
    struct jsm_item request = {.kind = JSM_ITEM_REQUEST, .session = jsm_index(m)};
    const enum cb_op visit[] = {CB_OP_CONN_OPEN, CB_OP_WATCH, CB_OP_CONN_CLOSE};
    while (request.number < 3) {
        request.command =
            (struct cb_command){.op = visit[request.number++], .conn = 1, .tube = mail};
        apply(request);
    }
    struct jsm_tube_view tube;
    assert_true(jsm_read_tube(m, mail, &tube));
    assert_int_equal(tube.pause, 60);
    jsm_apply(m, jsm_index(m) + 1, &(struct jsm_entry){.stamp_ns = 60 * CB_NS_PER_S});
    assert_false(jsm_read_tube(m, mail, &tube));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_least_recently_used_source_is_forgotten, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_loaded_pause_keeps_its_empty_tube_until_it_expires,
                                        set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
