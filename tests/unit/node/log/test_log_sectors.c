/* The log uses direct writes only where its blocks are aligned well enough. The program's own statx
 * and fcntl stand before libc's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "node/log/log_uv.h"

static uint32_t sector_size;
static bool is_direct;

typeof(statx) __wrap_statx;
typeof(fcntl) __wrap_fcntl;

int __wrap_statx(int dir, const char *path, int flags, unsigned mask, struct statx *out)
{
    (void)dir;
    (void)path;
    (void)flags;
    *out = (struct statx){.stx_mask = mask, .stx_dio_offset_align = sector_size};
    return 0;
}

int __wrap_fcntl(int fd, int command, ...)
{
    (void)fd;
    is_direct |= command == F_SETFL;
    return 0;
}

static bool is_direct_with(uint32_t size)
{
    char dir[] = "log-sectors-XXXXXX";
    struct log_file *file;
    assert_non_null(mkdtemp(dir));
    struct log_disk *disk = log_uv_open(NULL, dir);
    sector_size = size;
    is_direct = false;
    assert_int_equal(disk->ops->create(disk, "open-1", 64 * CB_KIB, LOG_ZEROS_MAX, &file), 0);
    disk->ops->close(disk, file);
    assert_int_equal(disk->ops->remove(disk, "open-1"), 0);
    log_uv_close(disk);
    assert_int_equal(rmdir(dir), 0);
    return is_direct;
}

static void large_sectors_are_written_through_the_page_cache(void **state)
{
    (void)state;
    assert_true(is_direct_with(4096));
    assert_false(is_direct_with(16384));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(large_sectors_are_written_through_the_page_cache),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
