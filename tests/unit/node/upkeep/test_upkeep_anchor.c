/* Proves that the clock's anchor is used only under the boot and time namespace that saved it, that
 * it follows drift without a write in every turn, and that format 1 stays readable. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include <cmocka.h>

#include "common/base/cb_limits.h"
#include "common/sys/cb_file.h"
#include "node/upkeep/upkeep_anchor.h"

#define S CB_NS_PER_S
#define BOOT 77

static char dir[] = "/tmp/cb-anchor-XXXXXX";
static const char *const folders[] = {"state", "self", "sys", "sys/kernel", "sys/kernel/random"};
#define N_FOLDERS (sizeof(folders) / sizeof(folders[0]))

static int enter_folder(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(chdir(dir), 0);
    for (size_t i = 0; i < N_FOLDERS; i++) {
        assert_int_equal(mkdir(folders[i], 0700), 0);
    }
    return 0;
}

static int remove_folder(void **state)
{
    (void)state;
    (void)unlink("state/clock");
    (void)unlink("self/timens_offsets");
    (void)unlink("sys/kernel/random/boot_id");
    for (size_t i = N_FOLDERS; i-- > 0;) {
        (void)rmdir(folders[i]);
    }
    return rmdir(dir);
}

static struct upkeep_anchor_point saved(uint64_t boot_id, uint64_t boot_ns)
{
    struct upkeep_anchor_point p;
    upkeep_anchor_close(upkeep_anchor_open(".", boot_id, boot_ns, &p));
    return p;
}

/* Returns the cluster time in the file afterwards. */
static uint64_t keep(struct upkeep_anchor *a, struct upkeep_anchor_point now, uint64_t begun)
{
    uv_loop_t loop;
    assert_int_equal(uv_loop_init(&loop), 0);
    upkeep_anchor_keep(a, &loop, &now, begun);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
    return saved(BOOT, UINT64_MAX).cluster_ns;
}

static void it_is_written_only_when_it_is_out_of_date(void **state)
{
    (void)state;
    struct upkeep_anchor_point p;
    struct upkeep_anchor *a = upkeep_anchor_open(".", BOOT, 0, &p);
    assert_int_equal(p.index, 0);
    assert_int_equal(keep(a, (struct upkeep_anchor_point){5, 100 * S, 10 * S}, 5), 100 * S);
    assert_int_equal(keep(a, (struct upkeep_anchor_point){9, 190 * S, 100 * S}, 5), 100 * S);
    assert_int_equal(keep(a, (struct upkeep_anchor_point){9, 191 * S, 100 * S}, 5), 191 * S);
    assert_int_equal(keep(a, (struct upkeep_anchor_point){9, 195 * S, 100 * S}, 5), 191 * S);
    assert_int_equal(keep(a, (struct upkeep_anchor_point){9, 192 * S, 102 * S}, 5), 192 * S);
    assert_int_equal(keep(a, (struct upkeep_anchor_point){10, 193 * S, 102 * S}, 10), 193 * S);
    upkeep_anchor_close(a);
}

static void format_1_is_used_only_intact_and_in_the_same_boot(void **state)
{
    (void)state;
    uint8_t file[] = {0x01, 0x00, 0x00, 0x00, 0x4d, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
                      0x00, 0x0a, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x4a,
                      0xb2, 0xef, 0x2c, 0x00, 0x00, 0x00, 0x00, 0x7c, 0xac, 0xbf, 0x17,
                      0x00, 0x00, 0x00, 0xb0, 0xd0, 0xb3, 0x89, 0xd7, 0xac, 0x59, 0x59};
    assert_int_equal(cb_file_replace("state/clock", cb_span(file, sizeof(file))), 0);
    const struct upkeep_anchor_point p = saved(BOOT, 102 * S);
    assert_int_equal(p.index, 10);
    assert_int_equal(p.cluster_ns, 193 * S);
    assert_int_equal(p.boot_ns, 102 * S);
    assert_int_equal(saved(BOOT + 1, 102 * S).index, 0);
    assert_int_equal(saved(0, 102 * S).index, 0);
    assert_int_equal(saved(BOOT, 101 * S).index, 0); /* a virtual machine went back to a snapshot */
    file[20] ^= 1;
    assert_int_equal(cb_file_replace("state/clock", cb_span(file, sizeof(file))), 0);
    assert_int_equal(saved(BOOT, 102 * S).index, 0);
}

static uint64_t boot_id_with(const char *path, const char *text)
{
    assert_int_equal(cb_file_replace(path, cb_span_str(text)), 0);
    return upkeep_anchor_boot_id(".");
}

static void the_boot_id_covers_the_time_namespace(void **state)
{
    (void)state;
    assert_int_equal(boot_id_with("self/timens_offsets", "boottime 0 0\n"), 0);
    uint64_t id = boot_id_with("sys/kernel/random/boot_id", "a\n");
    assert_int_not_equal(id, 0);
    assert_int_not_equal(boot_id_with("self/timens_offsets", "boottime 7200 0\n"), id);
    assert_int_equal(boot_id_with("self/timens_offsets", "boottime 0 0\n"), id);
    assert_int_not_equal(boot_id_with("sys/kernel/random/boot_id", "b\n"), id);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_written_only_when_it_is_out_of_date),
        cmocka_unit_test(format_1_is_used_only_intact_and_in_the_same_boot),
        cmocka_unit_test(the_boot_id_covers_the_time_namespace),
    };
    return cmocka_run_group_tests(tests, enter_folder, remove_folder);
}
