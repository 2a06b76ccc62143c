/* The checkers know a disk by what it tells them: after a crash that must be what a reader
 * finds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "support/fake_log_disk.h"

enum { WRITES = 2, SEEDS = 200 };

static void never(void *ctx, uint64_t ns, void (*run)(void *), void (*drop)(void *), void *arg)
{
    (void)ctx;
    (void)ns;
    (void)run;
    drop(arg);
}

static uint64_t write_ns(void *ctx, size_t len)
{
    (void)ctx;
    return len;
}

/* A bit for each, by its number. */
static unsigned records_in(struct cb_span bytes)
{
    unsigned found = 0;
    struct log_record r;
    size_t size;
    for (size_t at = 0; at < bytes.len; at += LOG_BLOCK) {
        if (fake_log_record_read(cb_span(bytes.ptr + at, bytes.len - at), &r, &size)) {
            found |= 1u << r.seq;
        }
    }
    return found;
}

static void on_written(void *ctx, struct cb_span bytes, bool is_now)
{
    (void)is_now;
    *(unsigned *)ctx |= records_in(bytes);
}

static void whole_records_of_torn_writes_are_told(void **state)
{
    (void)state;
    uint64_t torn = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct fake_log_disk d;
        struct log_file *f;
        struct log_write writes[WRITES];
        uint8_t blocks[WRITES][LOG_BLOCK];
        struct cb_buf file = CB_BUF_NULL;
        unsigned told = 0;
        fake_log_disk_init(&d, seed, &(struct fake_log_clock){.at = never, .write_ns = write_ns});
        d.crash_keeps = 300;
        d.written = on_written;
        d.written_ctx = &told;
        assert_int_equal(d.base.ops->create(&d.base, "open-1", sizeof blocks, LOG_ZEROS_MAX, &f),
                         0);
        for (uint64_t i = 0; i < WRITES; i++) {
            log_record_write(blocks[i], &(struct log_record){.seq = i + 1, .after = i, .first = 1});
            writes[i] = (struct log_write){
                .file = f, .offset = i * LOG_BLOCK, .bytes = cb_span(blocks[i], LOG_BLOCK)};
            d.base.ops->write(&d.base, &writes[i]);
        }
        fake_log_disk_crash(&d);
        assert_int_equal(d.base.ops->read(&d.base, "open-1", &file), 0);
        assert_int_equal(told, records_in(cb_buf_span(&file)));
        torn += d.torn;
        cb_buf_fini(&file);
        fake_log_disk_fini(&d);
    }
    assert_true(torn > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(whole_records_of_torn_writes_are_told)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
