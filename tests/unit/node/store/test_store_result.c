/* Wrong permissions and I/O errors are not reported as corruption. */
#include "unit/node/store/store_rig.h"

#include <errno.h>
#include <sys/stat.h>

#define OTHER_USER 54321

static void test_denied_directory(void **state)
{
    (void)state;
    struct rig r;
    bool is_root = geteuid() == 0;
    rig_init(&r, false);
    rig_open(&r);
    rig_close(&r);
    assert_int_equal(is_root ? seteuid(OTHER_USER) : chmod(r.dir, 0), 0);
    enum store_result result = rig_try_open(&r);
    assert_int_equal(is_root ? seteuid(0) : chmod(r.dir, 0700), 0);
    assert_int_equal(result, STORE_DENIED);
    assert_non_null(strstr(r.err.text, is_root ? "belongs to user root" : "Give user"));
    assert_int_equal(strstr(r.err.text, "chown -R ") != NULL, is_root);
    assert_null(strstr(r.err.text, cb_recovery_advice()));
    rig_fini(&r);
}

static void test_other_errors(void **state)
{
    (void)state;
    struct store_error err;
    assert_int_equal(store_fail_errno(&err, ENOSPC, "f", "write it"), STORE_FULL);
    assert_int_equal(store_fail_errno(&err, EIO, "f", "read it"), STORE_IO);
    assert_string_equal(err.text, "f: cannot read it: Input/output error");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_denied_directory),
        cmocka_unit_test(test_other_errors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
