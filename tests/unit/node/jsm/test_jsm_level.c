/* The level of the cluster: until it is raised the records are those of the first release, byte for
 * byte, and a program that is too old for a state says so. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "support/jsm_script.h"
#include "support/jsm_store.h"

#define FORMAT(store) ((store)->records[0].value[0]) /* of the globals, which come first */

static void raise_to(struct jsm_script *s, uint64_t level, const char *version)
{
    const struct jsm_item item = {
        .kind = JSM_ITEM_LEVEL, .number = level, .name = cb_span_str(version)};
    jsm_script_apply(s, &item, 1);
}

static void it_only_rises(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    jsm_script_run(s, "level 1");
    assert_int_equal(jsm_level(jsm_script_machine(s)), JSM_LEVEL_FIRST);
    raise_to(s, JSM_LEVEL_INDEXED, "0.2");
    raise_to(s, JSM_LEVEL_INDEXED, "0.3");
    raise_to(s, JSM_LEVEL_FIRST, "0.1");
    assert_int_equal(jsm_level(jsm_script_machine(s)), JSM_LEVEL_INDEXED);
    assert_string_equal(jsm_level_version(jsm_script_machine(s)), "0.2");
    jsm_script_destroy(s);
}

static void it_is_stored_from_then_on(void **state)
{
    (void)state;
    struct jsm_store store = {0};
    struct jsm_script *s = jsm_script_create(false);
    jsm_script_run(s, "level 1; c1> put 1 0 60 x");
    jsm_store_drain(&store, jsm_script_machine(s));
    assert_int_equal(FORMAT(&store), 4);
    raise_to(s, JSM_LEVEL_INDEXED, "0.2");
    assert_true(jsm_has_news(jsm_script_machine(s)));
    jsm_store_drain(&store, jsm_script_machine(s));
    assert_int_equal(FORMAT(&store), 5);
    struct jsm *m = jsm_store_load(&store);
    assert_non_null(m);
    assert_int_equal(jsm_level(m), JSM_LEVEL_INDEXED);
    assert_string_equal(jsm_level_version(m), "0.2");
    assert_int_equal(jsm_state_digest(m), jsm_state_digest(jsm_script_machine(s)));
    jsm_destroy(m);
    jsm_store_fini(&store);
    jsm_script_destroy(s);
}

/* Of its globals this program can read the level alone. */
static void a_state_of_a_later_program_is_told(void **state)
{
    (void)state;
    struct jsm_store store = {0};
    struct jsm_script *s = jsm_script_create(false);
    raise_to(s, JSM_LEVEL_MAX + 1, "7.5");
    jsm_store_drain(&store, jsm_script_machine(s));
    struct jsm_store_record *r = &store.records[0];
    r->value[0]++;
    for (unsigned format = 0; format < 2; format++, r->value[0]--) {
        struct jsm *m = jsm_create();
        assert_int_equal(jsm_load_record(m, cb_span(r->key, r->key_len),
                                         cb_span(r->value, format == 0 ? 8 : r->value_len)),
                         JSM_LOAD_LEVEL);
        assert_int_equal(jsm_level(m), JSM_LEVEL_MAX + 1);
        assert_string_equal(jsm_level_version(m), "7.5");
        jsm_destroy(m);
    }
    jsm_store_fini(&store);
    jsm_script_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_only_rises),
        cmocka_unit_test(it_is_stored_from_then_on),
        cmocka_unit_test(a_state_of_a_later_program_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
