/* Proves that a parcel keeps its bytes and descriptors in order, gives them out once, and gives out
 * nothing rather than a part. */
#include "common/sys/cb_parcel.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/metrics/process.h"

#define COUNT 600 /* more than two messages hold */
#define WIDTH 200

/* Descriptor i can be told by the number i + 1 that is read from it. */
static int pack(void)
{
    struct cb_parcel p = {.fds = NULL};
    int fd;
    for (unsigned i = 0; i < COUNT; i++) {
        cb_parcel_add(&p, eventfd(i + 1, 0));
        cb_buf_printf(&p.bytes, "%*u", WIDTH, i);
    }
    assert_int_equal(cb_parcel_pack(&p, &fd), 0);
    for (size_t i = 0; i < COUNT; i++) {
        (void)close(p.fds[i]);
    }
    cb_parcel_fini(&p);
    return fd;
}

static void all_comes_out_once(CB_UNUSED void **state)
{
    struct cb_parcel p = {.fds = NULL};
    int fd = pack();
    assert_int_equal(cb_parcel_unpack(&p, fd), 0);
    assert_int_equal(cb_buf_len(&p.bytes), COUNT * WIDTH);
    assert_memory_equal(cb_buf_span(&p.bytes).ptr + COUNT * WIDTH - 3, "599", 3);
    assert_int_equal(p.n_fds, COUNT);
    for (size_t i = 0; i < COUNT; i++) {
        eventfd_t number;
        assert_int_equal(eventfd_read(p.fds[i], &number), 0);
        assert_int_equal(number, i + 1);
        (void)close(p.fds[i]);
    }
    cb_parcel_fini(&p);
    assert_int_equal(cb_parcel_unpack(&p, fd), ENODATA);
    (void)close(fd);
}

static void without_room_nothing_comes_out(CB_UNUSED void **state)
{
    struct cb_parcel p = {.fds = NULL};
    struct rlimit limit;
    int fd = pack();
    uint64_t used = process_descriptors().used;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){COUNT / 2, limit.rlim_max}), 0);
    assert_int_equal(cb_parcel_unpack(&p, fd), EMFILE);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(cb_parcel_unpack(&p, fd), EBADMSG); /* the rest is no parcel */
    assert_int_equal(p.n_fds, 0);
    assert_int_equal(process_descriptors().used, used);
    (void)close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_comes_out_once),
        cmocka_unit_test(without_room_nothing_comes_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
